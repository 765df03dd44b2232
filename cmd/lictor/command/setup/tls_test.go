package setup

import (
	"crypto/tls"
	"flag"
	"io"
	"slices"
	"testing"

	"lictor/cmd/lictor/cli"
)

func TestAdditionalNameConstraintAloneConstrainsTheCA(t *testing.T) {
	t.Chdir(t.TempDir())
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	run := NewTLSCACreate(fs, &cli.Console{Out: io.Discard, Err: io.Discard})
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
