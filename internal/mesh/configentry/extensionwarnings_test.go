package configentry

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
)

// bootstrap writes an entry as config_entries.bootstrap does, which skips the rules for new requests.
func (s *Service) bootstrap(t testing.TB, text string) {
	t.Helper()
	var f Form
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	e, err := Parse(f)
	if err == nil {
		_, err = s.Put(t.Context(), acl.AllowAll(), &Put{Entry: *e, Missing: true})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestInvalidExtensionIsRefusedAndUnsupportedOneIsLogged(t *testing.T) {
	extension := func(failure string) string {
		return `{"Name":"builtin/ext-authz","Arguments":{"Config":{},"Failure":"` + failure + `"}}`
	}
	valid, invalid, unsupported := extension(""), extension("invalid"), extension("unsupported")
	failures := map[any]error{"invalid": errors.New("no Target"), "unsupported": ErrUnsupportedExtension}
	for _, entry := range []string{`"Kind":"service-defaults","Name":"web"`, `"Kind":"proxy-defaults","Name":"global"`} {
		s, log := newService(t), new(bytes.Buffer)
		s.Logger = slog.New(slog.NewTextHandler(log, nil))
		s.CheckExtension = func(x catalog.EnvoyExtension) error { return failures[x.Arguments["Failure"]] }
		with := func(x string) string { return `{` + entry + `,"EnvoyExtensions":[` + valid + `,` + x + `]}` }

		if got := s.write(t, with(invalid)); got != "invalid EnvoyExtensions[1][builtin/ext-authz]: no Target" {
			t.Errorf("%s: got %q", entry, got)
		}
		s.bootstrap(t, with(invalid))
		s.mustWrite(t, with(unsupported))
		for _, want := range []string{"and may deny traffic: no Target", "and may deny traffic: the extension is not supported"} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("%s: logged %q, want %q", entry, log, want)
			}
		}
	}
}
