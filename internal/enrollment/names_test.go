package enrollment

import "testing"

// Security rule 4: different node names can lead to the same DNS name.
func TestClientCannotSpellAServersNameDifferently(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.refused(f.call(f.client("s1.", "10.0.1.1")), "node name must") // would get s1.node.consul
		f.join(f.server("S2.eu", "10.0.0.2"))
		f.join(f.server("s3.example.com", "10.0.0.3"))
		token := f.token(TokenRequest{Role: RoleClient, DNSNames: []string{"*.example.com"}}).Token
		join := func(node string) *agent {
			return f.join(&agent{node: node, role: RoleClient, address: "10.0.1.1", joinToken: token})
		}
		for node, name := range map[string]string{
			"s2.eu.example.com":  "s2.eu.example.com",
			"s3":                 "s3.example.com",
			"consul.service.alt": "consul.service.alt.example.com", // the servers, if alt_domain is alt.example.com
		} {
			f.check(!join(node).has(name), "the client %s has %s", node, name)
		}
		f.check(join("S10").has("s10.example.com"), "a client lacks its own name")
	})
}
