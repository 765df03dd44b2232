package cli

import (
	"crypto/x509"
	"errors"
	"net/url"

	"lictor/internal/apiclient"
)

// hint writes advice to standard error if that is a terminal, so that scripts never see it.
func (c *Console) hint(text string) {
	if asTerminal(c.Err) != nil {
		c.Warnf("%s\n", text)
	}
}

// ExplainEmptyList tells a user at a terminal if cl has no token, because ACLs filter lists without an error.
func (c *Console) ExplainEmptyList(cl *apiclient.Client) {
	if cl.Token() == "" {
		c.hint("No ACL token was sent, so ACLs may hide the results. If they are enabled, set CONSUL_HTTP_TOKEN or pass -token-file.")
	}
}

// explainUnknownCA tells a user at a terminal how to name the CA, if an HTTPS request has failed for lack of it.
func (c *Console) explainUnknownCA(err error) {
	if errors.As(err, new(*url.Error)) && errors.As(err, new(x509.UnknownAuthorityError)) {
		c.hint("To trust the agent's certificate, name its CA's certificate file with CONSUL_CACERT or -ca-file.")
	}
}
