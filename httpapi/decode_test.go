package httpapi

import (
	"encoding/json"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/internal/foundation/inputlimit"
	"lictor/internal/view"
)

func TestBodiesThatExpandAreRefused(t *testing.T) {
	deep := `{"a":` + strings.Repeat("[", 100) + strings.Repeat("]", 100) + "}"
	long := `{"a":[` + strings.Repeat("1,", inputlimit.MaxElements) + "1]}"
	s := New(Config{Views: view.New(view.Config{}), Log: slog.New(slog.DiscardHandler), MaxTxnSize: 1 << 20})
	for value, want := range map[string]string{deep: "nested more than 64 levels", long: "more than 131072 array elements"} {
		for path, body := range map[string]string{
			"/v1/catalog/register":         `{"Node":"n","Service":{"Proxy":{"Upstreams":[{"Config":VALUE}]}}}`,
			"/v1/txn":                      `[{"Service":{"Verb":"set","Service":{"Proxy":{"Config":VALUE}}}}]`,
			"/v1/config":                   `{"Kind":"proxy-defaults","Config":VALUE}`,
			"/v1/connect/ca/configuration": `{"Config":VALUE}`,
			"/v1/session/create":           `VALUE`,
		} {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, httptest.NewRequest("PUT", path, strings.NewReader(strings.Replace(body, "VALUE", value, 1))))
			if w.Code != 400 || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s: %d %.200s, want %q", path, w.Code, w.Body, want)
			}
		}
		_, err := decodeService(httptest.NewRequest("PUT", "/", strings.NewReader(`{"Proxy":{"Config":`+value+`}}`)))
		aclErr := decodeACL(httptest.NewRequest("PUT", "/", strings.NewReader(value)), "AuthMethod decoding failed", new(any))
		if err == nil || !strings.Contains(err.Error(), want) || aclErr == nil || !strings.Contains(aclErr.Error(), want) {
			t.Errorf("agent service: %v; ACL object: %v; want %q", err, aclErr, want)
		}
	}
}

func TestPrettyDoesNotExpandDeepStoredData(t *testing.T) {
	stored := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	w := httptest.NewRecorder()
	new(Server).writeJSON(w, httptest.NewRequest("GET", "/?pretty", nil), json.RawMessage(stored))
	if w.Body.String() != stored+"\n" {
		t.Errorf("%d stored bytes became %d", len(stored), w.Body.Len())
	}
}
