package enrollment

import (
	"github.com/google/uuid"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/state"
)

// missingDNSToken returns the federation's DNS token if the primary has to create it.
func missingDNSToken(tx *state.Tx) []aclstore.Token {
	if aclstore.FindToken(tx, aclstore.FederationDNSAccessor) != nil {
		return nil
	}
	const description = "Enrollment: DNS token of the federation"
	return []aclstore.Token{aclstore.NewGlobalToken(aclstore.FederationDNSAccessor, uuid.NewString(), description, aclstore.DNSGrants())}
}

// RemoteToken returns the secret that replaces a local token's in another datacenter. That is the federation's DNS token for a host's
// DNS token that an operator has not narrowed, and otherwise "". It reports false if the federation's token is needed but missing:
// a stream that opened as anonymous instead would stay so.
func RemoteToken(tx *state.Tx, secret string) (remote string, ok bool) {
	local, global := aclstore.FindSecret(tx, secret), aclstore.FindToken(tx, aclstore.FederationDNSAccessor)
	if local == nil || !local.GrantsDNS() || Hosts.First(tx, "dns", state.Key(local.AccessorID)) == nil {
		return "", true
	}
	if global == nil {
		return "", FederationOf(tx) == nil // only an enrolled federation creates it
	}
	return global.SecretID, true
}
