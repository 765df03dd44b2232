package ui

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"strings"

	"lictor/internal/view/gzipchunk"
)

// Settings are written into index.html, which is served without a token.
type Settings struct {
	Datacenter            string
	PrimaryDatacenter     string
	Node                  string
	Domain                string
	ACLs                  bool
	BackupService         string
	DashboardURLTemplates map[string]string
	ServiceMetrics        bool `json:",omitempty"`
}

var (
	//go:embed assets/index.html
	indexTemplate string
	//go:embed all:assets/_static
	assets embed.FS
)

// licenses is the only asset without a content hash in its name.
const licenses = "/_static/licenses.txt"

// embeddedHandler serves the built-in UI.
func embeddedHandler(base string, settings Settings) http.Handler {
	encoded, _ := json.Marshal(struct { // strings and booleans always encode
		Settings
		ContentPath string
	}{settings, base})
	page := strings.Replace(indexTemplate, `content=""`, `content="`+html.EscapeString(string(encoded))+`"`, 1)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path+"/", "/_static/") {
			serveAsset(w, r)
		} else {
			serveIndex(w, r, page)
		}
	})
}

// serveIndex links the assets relative to the request, because a reverse proxy may have changed the path's prefix.
func serveIndex(w http.ResponseWriter, r *http.Request, page string) {
	depth := strings.Count(strings.TrimPrefix(cmp.Or(r.URL.RawPath, r.URL.Path), "/"), "/")
	serveContent(w, r, index, []byte(strings.ReplaceAll(page, `"./`, `"./`+strings.Repeat("../", depth))))
}

// serveAsset serves a file of _static. They are stored compressed, which is also how browsers request them.
func serveAsset(w http.ResponseWriter, r *http.Request) {
	body, err := assets.ReadFile("assets" + r.URL.Path + ".gz")
	if err != nil {
		writeText(w, http.StatusNotFound, errMissing)
		return
	}
	if gzipchunk.Accepted(r.Header) {
		w.Header().Set("Content-Encoding", "gzip")
	} else if body, err = gunzip(body); err != nil {
		writeText(w, http.StatusInternalServerError, "cannot decompress the asset: "+err.Error()+"\n")
		return
	}
	if r.URL.Path != licenses {
		setDefaultHeader(w, "Cache-Control", "max-age=31536000, immutable")
	}
	w.Header().Add("Vary", "Accept-Encoding")
	serveContent(w, r, r.URL.Path, body)
}

func gunzip(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func serveContent(w http.ResponseWriter, r *http.Request, name string, body []byte) {
	setFileHeaders(w, name, fmt.Sprintf(`"%x"`, sha256.Sum256(body)))
	http.ServeContent(w, r, name, noModTime(), bytes.NewReader(body))
}
