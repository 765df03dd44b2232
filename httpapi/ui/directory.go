package ui

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"time"
)

// index is served for every path that is not a file.
const index = "index.html"

// noModTime makes http.ServeContent omit Last-Modified, so that only the ETag validates a cached file.
func noModTime() time.Time { return time.Time{} }

// directoryHandler serves the files in dir, and its index for any other path. It lists no directories, and neither ".." nor a
// symbolic link can escape dir.
func directoryHandler(dir string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		root, err := os.OpenRoot(dir)
		if err != nil {
			writeText(w, http.StatusNotFound, errMissing)
			return
		}
		defer root.Close()
		name := strings.TrimPrefix(path.Clean("/"+r.URL.Path), "/")
		if serveFile(w, r, root, name) || serveFile(w, r, root, index) {
			return
		}
		writeText(w, http.StatusNotFound, errMissing)
	})
}

// serveFile serves a regular file under root, and reports whether it could be opened.
func serveFile(w http.ResponseWriter, r *http.Request, root *os.Root, name string) bool {
	info, err := root.Stat(name)
	if err != nil || !info.Mode().IsRegular() { // opening a named pipe would block
		return false
	}
	f, err := root.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	setFileHeaders(w, name, fmt.Sprintf(`"%x-%x"`, info.ModTime().UnixNano(), info.Size()))
	http.ServeContent(w, r, name, noModTime(), f)
	return true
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
