package ui

import (
	"compress/gzip"
	"encoding/json"
	"html"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func assetNames(t *testing.T, pattern string) []string {
	t.Helper()
	names, err := fs.Glob(assets, "assets/_static/"+pattern+".gz")
	if len(names) == 0 {
		t.Fatalf("no asset matches %s: %v", pattern, err)
	}
	for i := range names {
		names[i] = strings.TrimSuffix(path.Base(names[i]), ".gz")
	}
	return names
}

func getAsset(t *testing.T, name, encoding string) *httptest.ResponseRecorder {
	t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/ui/_static/"+name, nil)
	r.Header.Set("Accept-Encoding", encoding)
	Handler(Config{}).ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		t.Fatalf("%s: status %d", name, w.Code)
	}
	return w
}

func submatches(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}

func TestAssetCompression(t *testing.T) {
	name := assetNames(t, "index-*.css")[0]
	raw, zipped := getAsset(t, name, "gzip;q=0"), getAsset(t, name, "br, gzip")
	if h := zipped.Header(); h.Get("Content-Encoding") != "gzip" || h.Get("Vary") != "Accept-Encoding" || h.Get("ETag") == raw.Header().Get("ETag") {
		t.Errorf("headers: %v", h)
	}
	reader, err := gzip.NewReader(zipped.Body)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(reader); err != nil || string(body) != raw.Body.String() {
		t.Errorf("the decompressed asset differs: %v", err)
	}
}

func TestOnlyHashedAssetsAreImmutable(t *testing.T) {
	hashed := regexp.MustCompile(`-[\w-]{8}\.\w+$`)
	for _, name := range assetNames(t, "*") {
		if got := getAsset(t, name, "").Header().Get("Cache-Control"); strings.Contains(got, "immutable") != hashed.MatchString(name) {
			t.Errorf("%s: Cache-Control is %q", name, got)
		}
	}
}

func TestMissingAsset(t *testing.T) {
	for _, suffix := range []string{"", "/", "/missing.js", "/../index.html"} {
		w := get(t, Handler(Config{}), http.MethodGet, "/ui/_static"+suffix)
		if w.Code != http.StatusNotFound || w.Body.String() != errMissing || w.Header().Get("Cache-Control") != "no-store" {
			t.Errorf("%q: %d %v %q", suffix, w.Code, w.Header(), w.Body)
		}
	}
}

func TestSettingsAreEscaped(t *testing.T) {
	want := Settings{Node: `"><script>`, DashboardURLTemplates: map[string]string{"service": `https://example.com/?a="./&amp;`}}
	page := get(t, Handler(Config{Settings: want}), http.MethodGet, "/ui/dc1/nodes").Body.String()
	var got Settings
	err := json.Unmarshal([]byte(html.UnescapeString(submatches(`lictor-settings" content="([^"]*)"`, page)[0])), &got)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// A first load is the index, one section and their static imports. All style sheets count, as an upper bound.
func TestFirstLoadBudget(t *testing.T) {
	const budget = 150_000
	shell := slices.Concat(submatches(`_static/([^"]+)"`, indexTemplate), assetNames(t, "*.css"))
	for _, section := range []string{"overview", "services", "nodes", "kv", "intentions", "config", "queries", "top", "quotas", "acls"} {
		size, seen := len(indexTemplate), map[string]bool{}
		for queue := slices.Concat(shell, assetNames(t, section+"-*.js")); len(queue) > 0; queue = queue[1:] {
			if name := queue[0]; !seen[name] {
				seen[name] = true
				size += getAsset(t, name, "gzip").Body.Len()
				queue = append(queue, submatches(`(?:from|import)\s*"\./([^"]+)"`, getAsset(t, name, "").Body.String())...)
			}
		}
		t.Logf("%s: %d bytes in %d assets", section, size, len(seen))
		if size >= budget {
			t.Errorf("%s exceeds the budget of %d bytes", section, budget)
		}
	}
}
