package testcluster

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
)

// leafVerifies reports whether the agent's certificate for a service chains to the PEM-encoded roots.
func (n *Node) leafVerifies(service, roots string) bool {
	leaf := decodeJSON[struct{ CertPEM string }](n.cluster, n.Get("/v1/agent/connect/ca/leaf/"+service))
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	opts.Roots.AppendCertsFromPEM([]byte(roots))
	opts.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
	chain, err := tlsconfig.Parse([]byte(leaf.CertPEM))
	if err == nil {
		_, err = chain[0].Verify(opts)
	}
	return err == nil
}

// While the primary has no mesh, the secondary uses its own root. It needs a replication token to move to the primary's.
func TestSecondaryMovesToThePrimaryCA(t *testing.T) {
	t.Parallel()
	extra := fmt.Sprintf(`primary_datacenter = "dc1"
		acl { enabled = true default_policy = "deny" tokens { initial_management = %[1]q agent = %[1]q default = %[1]q } }`, managementToken)
	hcl := func(name string) []string {
		return []string{extra, fmt.Sprintf("connect { enabled = %t }", strings.HasPrefix(name, "dc2"))}
	}
	FederateWith(t, 2, 2, 1, hcl, func(f *Federation) {
		const path = "/v1/connect/ca/roots?pem=true"
		dc2, client := f.DC(2), f.DC(2).Node("dc2-c1")
		dc2.Eventually("dc2 has a root", func() bool { return strings.Contains(client.Request("GET", path, "").Body, "BEGIN") })
		for _, n := range f.DC(1).servers() {
			n.restartWith("connect { enabled = true }")
		}
		f.DC(1).Leader().awaitRoots()
		own, shared := client.Get(path), f.DC(1).Leader().Get(path)
		if client.leafVerifies("web", shared) {
			t.Fatal("got an intermediate without operator:write")
		}
		old := decodeJSON[struct{ ServiceURI string }](dc2, client.Get("/v1/agent/connect/ca/leaf/web"))
		for _, n := range dc2.servers() {
			n.Request("PUT", "/v1/agent/token/replication", fmt.Sprintf(`{"Token":%q}`, managementToken))
		}
		client.Request("PUT", "/v1/connect/intentions/exact?source=web&destination=db", `{"Action":"allow"}`)
		dc2.Sleep(30 * time.Second)
		dc2.Eventually("the leaf is renewed", func() bool { return client.leafVerifies("web", shared) })
		if !client.leafVerifies("web", own) {
			t.Error("the new leaf is not cross-signed")
		}
		dc2.Eventually("the former identity is authorized", func() bool {
			a := client.Request("POST", "/v1/agent/connect/authorize", fmt.Sprintf(`{"Target":"db","ClientCertURI":%q}`, old.ServiceURI))
			return strings.Contains(a.Body, `"Authorized":true`)
		})
	})
}
