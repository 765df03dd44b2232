package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestHintsAppearOnlyOnATerminal(t *testing.T) {
	empty := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "null") })
	plain, secure := httptest.NewServer(empty), httptest.NewUnstartedServer(empty)
	defer plain.Close()
	missing := httptest.NewServer(http.NotFoundHandler())
	defer missing.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	const noToken, noCA = "No ACL token was sent", "CONSUL_CACERT or -ca-file"
	const lateFlag = "Flags must come before the arguments"
	for _, c := range []struct {
		address, line, hint string
		code                int
		shown               bool
	}{
		{plain.URL, "members", noToken, 2, true},
		{plain.URL, "members -token=a", noToken, 2, false},
		{plain.URL, "catalog services", noToken, 0, true},
		{plain.URL, "catalog nodes", noToken, 0, true},
		{plain.URL, "catalog instances web", noToken, 0, true},
		{plain.URL, "services list", "lictor catalog services", 1, true},
		{plain.URL, "services regster", "lictor catalog services", 1, false},
		{missing.URL, "services deregister -id=web", "another agent", 1, true},
		{secure.URL, "services deregister -id=web", "another agent", 1, false},
		{missing.URL, "maint -enable -service=web", "another agent", 1, true},
		{missing.URL, "maint -enable -node=n -service=web", "another agent", 1, false},
		{secure.URL, "members", noCA, 1, true},
		{secure.URL, "kv get a", noCA, 1, true},
		{plain.URL, "kv get app/ -recurse", lateFlag, 1, true},
		{plain.URL, "snapshot save a.snap --stale", lateFlag, 1, true},
		{plain.URL, "kv get a -help", lateFlag, 1, true},
		{plain.URL, "kv get a -other", lateFlag, 1, false},
		{plain.URL, "kv get a recurse", lateFlag, 1, false},
		{plain.URL, "kv get -- a -recurse", lateFlag, 1, false},
		{plain.URL, "kv get a -- -recurse", lateFlag, 1, false},
	} {
		env := map[string]string{"CONSUL_HTTP_ADDR": c.address}
		command := func(stderr io.Writer) {
			var out strings.Builder
			console := &cli.Console{Out: &out, Err: stderr, Getenv: func(name string) string { return env[name] }}
			if code := run(t.Context(), console, strings.Fields(c.line)); code != c.code || out.Len() > 0 {
				t.Errorf("%s: exit code %d, want %d; output %q", c.line, code, c.code, &out)
			}
		}
		text := onTerminal(t, 80, "", func(_ context.Context, terminal *cli.Console) { command(terminal.Err) })
		if strings.Contains(text, c.hint) != c.shown {
			t.Errorf("%s on a terminal: %q", c.line, text)
		}
		var piped strings.Builder
		if command(&piped); strings.Contains(piped.String(), c.hint) {
			t.Errorf("%s in a script: %q", c.line, &piped)
		}
	}
}

func TestFlagAfterAnArgumentIsStillStored(t *testing.T) {
	stored := make(chan string, 1)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		stored <- string(body)
		fmt.Fprint(w, "true")
	}))
	defer agent.Close()
	text := onTerminal(t, 80, "", func(_ context.Context, terminal *cli.Console) {
		console := &cli.Console{Out: io.Discard, Err: terminal.Err, Getenv: func(string) string { return "" }}
		if code := run(t.Context(), console, []string{"kv", "put", "-http-addr", agent.URL, "app/db", "-token=SECRET"}); code != 0 {
			t.Errorf("exit code %d", code)
		} else if value := <-stored; value != "-token=SECRET" {
			t.Errorf("stored %q", value)
		}
	})
	if !strings.Contains(text, "-token is not read as a flag") || strings.Contains(text, "SECRET") {
		t.Errorf("the hint must name the flag, but not its value: %q", text)
	}
}
