package migrate

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestCompletedCutoverFailsWhileConsulRuns(t *testing.T) {
	consul := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"Config": {"Server": true}}`)
	}))
	defer consul.Close()
	c := &cutover{console: &cli.Console{Out: io.Discard}, from: []*serverAPI{{Client: clientOf(t, consul.URL), address: consul.URL}},
		journal: journal{dir: t.TempDir(), Servers: []*oldServer{{HTTP: consul.URL}}, RestoreSent: true, Done: true}}
	if err := c.journal.save(); err != nil {
		t.Fatal(err)
	}
	if err := c.run(t.Context()); err == nil || !strings.Contains(c.journal.advice(), "-state-dir") {
		t.Errorf("after a rollback: got %v and %q", err, c.journal.advice())
	}
	consul.Close()
	if err := c.run(t.Context()); err != nil {
		t.Errorf("with Consul stopped: %v", err)
	}
}
