package ui

import (
	"crypto/sha256"
	"embed"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"strings"
)

// Settings are written into index.html, which is served without a token.
type Settings struct {
	Datacenter            string
	Node                  string
	Domain                string
	ACLs                  bool
	DashboardURLTemplates map[string]string
}

var (
	//go:embed assets/index.html
	indexTemplate string
	//go:embed all:assets/_static
	assets embed.FS
)

// embedded serves the built UI.
func embedded(base string, settings Settings) http.Handler {
	encoded, _ := json.Marshal(struct { // strings and booleans always encode
		Settings
		ContentPath string
	}{settings, base})
	page := strings.NewReplacer(`"./`, `"`+html.EscapeString(base), `content=""`, `content="`+html.EscapeString(string(encoded))+`"`).Replace(indexTemplate)
	tag := fmt.Sprintf(`"%x"`, sha256.Sum256([]byte(page)))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/_static/") {
			w.Header().Set("Content-Type", contentType(r.URL.Path))
			http.ServeFileFS(w, r, assets, "assets"+r.URL.Path)
			return
		}
		cacheable(w, index, tag)
		http.ServeContent(w, r, index, noTime(), strings.NewReader(page))
	})
}
