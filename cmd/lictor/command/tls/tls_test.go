package tls

import (
	"crypto/tls"
	"flag"
	"io"
	"slices"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestAdditionalNameConstraintAloneConstrainsTheCA(t *testing.T) {
	t.Chdir(t.TempDir())
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	run := NewCACreate(fs, &cli.Console{Out: io.Discard, Err: io.Discard})
	if err := fs.Set("additional-name-constraint", "example.com"); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	ca, err := tls.LoadX509KeyPair("consul-agent-ca.pem", "consul-agent-ca-key.pem")
	if err != nil {
		t.Fatal(err)
	}
	if got := ca.Leaf.PermittedDNSDomains; !slices.Equal(got, []string{"example.com", "consul", "localhost"}) {
		t.Errorf("the CA permits %q", got)
	}
}

func TestCertCreateWarnsIfTheCAExpiresFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	stderr := func(command func(*flag.FlagSet, *cli.Console) cli.RunFunc, args ...string) string {
		var out strings.Builder
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		run := command(fs, &cli.Console{Out: io.Discard, Err: &out})
		if err := fs.Parse(args); err != nil {
			t.Fatal(err)
		}
		if err := run(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	stderr(NewCACreate, "-days=10")
	if got := stderr(NewCertCreate, "-client", "-days=9"); got != "" {
		t.Errorf("within the CA's lifetime, got %q", got)
	}
	if got := stderr(NewCertCreate, "-client", "-days=11"); !strings.Contains(got, "the CA in consul-agent-ca.pem expires at") {
		t.Errorf("beyond the CA's lifetime, got %q", got)
	}
}

func TestCertCreateAddsTheNodesServerName(t *testing.T) {
	leaf, err := (&certOptions{kind: "server", datacenter: "dc2", domain: "consul", node: "s1", days: 1}).leaf()
	if err != nil || !slices.Contains(leaf.Names, "s1.server.dc2.consul") || !slices.Contains(leaf.Names, "server.dc2.consul") {
		t.Errorf("got %q, %v", leaf.Names, err)
	}
}
