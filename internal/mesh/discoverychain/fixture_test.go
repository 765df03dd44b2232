package discoverychain

import (
	"encoding/json"
	"fmt"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/state"
)

type fixture struct{ configentry.Service }

func newFixture(t testing.TB) *fixture {
	t.Helper()
	log, err := state.NewLocal(1, append(configentry.Tables(), catalog.Tables()...)...)
	if err != nil {
		t.Fatal(err)
	}
	return &fixture{configentry.Service{Log: log}}
}

// write submits an entry as a client does and returns the error text.
func (s *fixture) write(t testing.TB, text string) string {
	t.Helper()
	var f configentry.Form
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	e, err := configentry.Parse(f)
	if err == nil {
		_, err = s.Put(t.Context(), acl.AllowAll(), &configentry.Put{Entry: *e})
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func (s *fixture) mustWrite(t testing.TB, entries ...string) {
	t.Helper()
	for _, e := range entries {
		if err := s.write(t, e); err != "" {
			t.Fatalf("%s: %s", e, err)
		}
	}
}

// replay applies an entry as a version 0 log entry, without the validation of new requests.
func (s *fixture) replay(t testing.TB, text string) error {
	t.Helper()
	var f configentry.Form
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	e, err := configentry.Parse(f)
	if err != nil {
		t.Fatal(err)
	}
	_, err = s.Log.Apply(t.Context(), &configentry.Put{Entry: *e})
	return err
}

func entryJSON(kind, fields string) string {
	if kind == configentry.ProxyDefaults {
		return fmt.Sprintf(`{"Kind":%q,%s}`, kind, fields)
	}
	return fmt.Sprintf(`{"Kind":%q,"Name":"web",%s}`, kind, fields)
}
