package cli

import (
	"crypto/x509"
	"errors"
	"flag"
	"net/url"
	"slices"
	"strings"

	"lictor/internal/apiclient"
)

// Hint writes advice to standard error if that is a terminal, so that scripts never see it.
func (c *Console) Hint(text string) {
	if c.ShowsHints() {
		c.Warnf("%s\n", text)
	}
}

// ShowsHints reports whether Hint writes anything. Check it before work that only a hint needs.
func (c *Console) ShowsHints() bool { return asTerminal(c.Err) != nil }

// ExplainList tells a user at a terminal if ACLs hid, or may have hidden, a part of the list that cl has read, because they filter
// without an error. Defer the call, so that a long list does not scroll the hint away.
func (c *Console) ExplainList(cl *apiclient.Client, empty bool) {
	switch {
	case cl.SawFiltered():
		c.Hint("ACLs hid some results from this token. To get all of them, use a token that can read them.")
	case cl.Token() != "":
	case cl.SawDefaultDeny():
		c.Hint("No ACL token was sent, so ACLs may hide results. Set CONSUL_HTTP_TOKEN or pass -token-file.")
	case empty:
		c.Hint("No ACL token was sent, so ACLs may hide the results. If they are enabled, set CONSUL_HTTP_TOKEN or pass -token-file.")
	}
}

// explainUnknownCA tells a user at a terminal how to name the CA, if an HTTPS request has failed for lack of it.
func (c *Console) explainUnknownCA(err error) {
	if errors.As(err, new(*url.Error)) && errors.As(err, new(x509.UnknownAuthorityError)) {
		c.Hint("To trust the agent's certificate, name its CA's certificate file with CONSUL_CACERT or -ca-file.")
	}
}

// explainLateFlag tells a user at a terminal if an argument names one of the command's flags, unless it follows "--". The arguments are
// the last words of line.
func (c *Console) explainLateFlag(fs *flag.FlagSet, line, args []string) {
	if first := len(line) - len(args); first > 0 && line[first-1] == "--" {
		return
	}
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	for _, arg := range args {
		given, _, _ := strings.Cut(arg, "=") // the value may be a secret
		if name := strings.TrimLeft(given, "-"); name != given && (fs.Lookup(name) != nil || name == "help") {
			c.Hint("Flags must come before the arguments: " + given + " is not read as a flag of '" + fs.Name() + "' here.")
			return
		}
	}
}
