package httpapi

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWatchRejectsRequest(t *testing.T) {
	s := New(Config{Log: slog.New(slog.DiscardHandler), Rules: Rules{BlockEndpoints: []string{"/v1/kv/private", "/v1/health/state/any"}}})
	var many strings.Builder
	for i := range maxSelectors + 1 {
		fmt.Fprintf(&many, "key=%02d&key=00&", i)
	}
	for query, want := range map[string]string{
		"":                        `400 Missing selector`,
		"key=a&prefx=b":           `400 Invalid selector "prefx=b": unknown kind`,
		"key=a&index=1":           `400 Invalid selector "index=1"`,
		"service=":                `400 Invalid selector "service": it requires a name`,
		"service=a%00b":           `400 Invalid selector "service=a\x00b"`,
		"key=%zz":                 `400 Invalid selector encoding: invalid URL escape "%zz"`,
		"nodes=a":                 `400 Invalid selector "nodes=a": it takes no value`,
		"checks=down":             `400 Invalid selector "checks=down": the state`,
		"nodes&filter=(":          `400 Invalid selector "nodes"`,
		"key=a&filter=x":          `400 ?filter does not apply`,
		"nodes&tag=a":             `400 ?tag and ?passing require`,
		"service=a&passing=maybe": `400 Invalid value for ?passing`,
		many.String():             `400 Too many selectors: "key=64" exceeds the limit of 64`,
		"prefix=private/":         `403 selector "prefix=private/": ` + blockedText,
		"checks":                  `403 selector "checks": ` + blockedText,
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/watch?"+query, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); !strings.HasPrefix(got, want) {
			t.Errorf("?%s: got %s, want %s", query, got, want)
		}
	}
}
