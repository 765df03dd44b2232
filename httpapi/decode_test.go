package httpapi

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"lictor/internal/acl"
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
		_, _, err := decodeService(httptest.NewRequest("PUT", "/", strings.NewReader(`{"Proxy":{"Config":`+value+`}}`)))
		aclErr := decodeACL(httptest.NewRequest("PUT", "/", strings.NewReader(value)), "AuthMethod decoding failed", new(any))
		if err == nil || !strings.Contains(err.Error(), want) || aclErr == nil || !strings.Contains(aclErr.Error(), want) {
			t.Errorf("agent service: %v; ACL object: %v; want %q", err, aclErr, want)
		}
	}
}

func TestBodiesWithAByteOrderMarkAreRead(t *testing.T) {
	const text = `{"Name": "cart"}`
	s := New(Config{Views: view.New(view.Config{}), Log: slog.New(slog.DiscardHandler), MaxTxnSize: 1 << 20})
	for _, encode := range []func(string) string{
		func(s string) string { return "\ufeff" + s },
		func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" },
	} {
		request := func(body string) *http.Request {
			return httptest.NewRequest("PUT", "/", strings.NewReader(encode(body)))
		}
		var streamed, buffered struct{ Name string }
		err := errors.Join(decode(request(text), &streamed), s.decodeRequest(request(text), &buffered))
		if err != nil || streamed.Name != "cart" || buffered.Name != "cart" {
			t.Errorf("got %v and %v, %v", streamed, buffered, err)
		}
		if ops, err := (txnHandler{s}).decodeOps(request(`[{"KV": {"Verb": "get", "Key": "a"}}]`)); err != nil || len(ops) != 1 {
			t.Errorf("transaction: got %v, %v", ops, err)
		}
	}
}

func TestKeysAndRulesInALegacyEncodingAreRefused(t *testing.T) {
	s := New(Config{Views: view.New(view.Config{}), Log: slog.New(slog.DiscardHandler), MaxTxnSize: 1 << 20})
	request := func(body string) *http.Request {
		return httptest.NewRequest("PUT", "/", strings.NewReader(strings.Replace(body, "NAME", "gesch\xe4ft", 1)))
	}
	_, txnErr := txnHandler{s}.decodeOps(request(`[{"KV": {"Verb": "set", "Key": "NAME"}}]`))
	_, entryErr := decodeForm(request(`{"Kind": "service-intentions", "Name": "NAME"}`))
	_, intentionErr := decodeIntention(request(`{"SourceName": "NAME"}`))
	for i, err := range []error{txnErr, entryErr, intentionErr} {
		if err == nil || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("body %d: got %v", i, err)
		}
	}
}

func TestDecodingErrorsNameTheField(t *testing.T) {
	s := New(Config{Views: view.New(view.Config{}), Log: slog.New(slog.DiscardHandler), MaxTxnSize: 1 << 20})
	for _, c := range []struct{ path, body, field string }{
		{"/v1/catalog/register", `{"Check": {"Definition": 1}}`, "Definition"},
		{"/v1/catalog/register", `{"Checks": [{"Definition": {"HTTP": 1}}]}`, "HTTP"},
		{"/v1/catalog/register", `{"Service": {"Connect": {"SidecarService": true}}}`, "SidecarService"},
		{"/v1/catalog/register", `{"Service": {"Connect": {"SidecarService": {"Port": "1"}}}}`, "Port"},
		{"/v1/txn", `[{"Check": {"Check": {"Definition": []}}}]`, "Definition"},
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("PUT", c.path, strings.NewReader(c.body)))
		if w.Code != 400 || !strings.Contains(w.Body.String(), c.field+": expected") {
			t.Errorf("%s: %d %s", c.body, w.Code, w.Body)
		}
	}
	_, err := decodeAuthMethod(httptest.NewRequest("PUT", "/", strings.NewReader(`{"MaxTokenTTL": true}`)))
	if err == nil || !strings.Contains(err.Error(), "MaxTokenTTL") {
		t.Errorf("auth method: %v", err)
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

func TestWrongTypeNamesNestedField(t *testing.T) {
	check := func(status int, text, want string) {
		t.Helper()
		pattern := "^Request decode failed: unexpected JSON " + want + "$"
		if status != http.StatusBadRequest || !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("got %d %s, want 400 and %s", status, text, pattern)
		}
	}
	w := doRequest(newAgentServer(newFakeRegistry()), put, "/v1/agent/service/register", `{"Name":"x","Meta":{"a":1}}`)
	check(w.Code, w.Body.String(), `number in Meta\.a: expected a string`)
	w = doRequest(newAgentServer(newFakeRegistry()), put, "/v1/agent/service/register", `{"checks": [{}, {"tls_skip_verify": "no"}]}`)
	check(w.Code, w.Body.String(), `string in checks\[1\]\.tls_skip_verify: expected true or false`)

	status, _, text := newCatalogServer(t, acl.AllowAll()).do(put, "/v1/catalog/register", `{"Check": {"Definition": []}}`)
	check(status, text, `array in Check\.Definition: expected an object`)
}

// The scenario of package apidoc sends the refused bodies to every route.
func TestHarmlessRepetitionsAreAccepted(t *testing.T) {
	request := func(body string) *http.Request { return httptest.NewRequest(put, "/", strings.NewReader(body)) }
	for _, body := range []string{`{"Name": "a"}}`, "{\"Name\": \"a\"}\r\n", `{"Name": "a", "name": "a"}`, `{"Name": "a", "Meta": {"k": "1", "K": "2"}}`} {
		var got struct {
			Name string
			Meta map[string]string
		}
		if err := decode(request(body), &got); err != nil || got.Name != "a" {
			t.Errorf("%s: got %+v, %v", body, got, err)
		}
	}
	if d, _, err := decodeService(request(`{"Name": "web", "Port": 80, "Port": 81}`)); err != nil || d.Port != 81 {
		t.Errorf("an override in a registration: got %+v, %v", d, err)
	}
}

func TestSecondObjectIsFoundBeyondTheFirstRead(t *testing.T) {
	body := `{"Name": "a"}` + strings.Repeat(" ", 1<<20) + `{"Name": "b"}`
	if _, _, err := decodeService(httptest.NewRequest(put, "/", strings.NewReader(body))); err == nil || !strings.Contains(err.Error(), "another object") {
		t.Errorf("got %v", err)
	}
}
