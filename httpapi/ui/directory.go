package ui

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path"
	"strings"
	"time"

	"lictor/internal/foundation/abandon"
)

// index is served for every path that is not a file.
const index = "index.html"

// maxOpens limits the threads that a hung mount can hold.
const maxOpens = 32

// noModTime makes http.ServeContent omit Last-Modified, so that only the ETag validates a cached file.
func noModTime() time.Time { return time.Time{} }

// directoryHandler serves the files in dir, and its index for any other path. It lists no directories, and neither ".." nor a
// symbolic link can escape dir.
func directoryHandler(dir string, log *slog.Logger) http.Handler {
	opens := &abandon.Runner{Timeout: abandon.FileTimeout, Max: maxOpens}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimPrefix(path.Clean("/"+r.URL.Path), "/")
		f, err := abandon.Do(context.WithoutCancel(r.Context()), opens, "read "+dir, func() (*openFile, error) { return openFirst(dir, name, index) })
		if errors.Is(err, abandon.ErrTimeout) && log != nil {
			log.Error("failed to serve ui_config.dir", "error", err)
		}
		switch {
		case abandon.Hung(err):
			writeText(w, http.StatusServiceUnavailable, errHung)
		case err != nil:
			writeText(w, http.StatusNotFound, errMissing)
		default:
			defer f.Close()
			setFileHeaders(w, f.name, fmt.Sprintf(`"%x-%x"`, f.info.ModTime().UnixNano(), f.info.Size()))
			http.ServeContent(w, r, f.name, noModTime(), f.File)
		}
	})
}

type openFile struct {
	*os.File
	name string
	info fs.FileInfo
}

// openFirst opens the first name that is a readable regular file under dir.
func openFirst(dir string, names ...string) (*openFile, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	for _, name := range names {
		info, err := root.Stat(name)
		if err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
			continue
		}
		if f, err := root.Open(name); err == nil {
			return &openFile{f, name, info}, nil
		}
	}
	return nil, fs.ErrNotExist
}

// contentType returns the media type for a file name. Unlike package mime, it does not depend on the host.
func contentType(name string) string {
	switch strings.ToLower(path.Ext(name)) {
	case ".html", ".htm":
		return "text/html; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".js", ".mjs":
		return "text/javascript; charset=utf-8"
	case ".json", ".map":
		return "application/json"
	case ".txt":
		return "text/plain; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".png":
		return "image/png"
	case ".jpg", ".jpeg":
		return "image/jpeg"
	case ".gif":
		return "image/gif"
	case ".webp":
		return "image/webp"
	case ".ico":
		return "image/x-icon"
	case ".woff":
		return "font/woff"
	case ".woff2":
		return "font/woff2"
	case ".wasm":
		return "application/wasm"
	default:
		return "application/octet-stream"
	}
}
