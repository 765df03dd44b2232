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
// DNS token that an operator has not narrowed, and otherwise "".
func RemoteToken(tx *state.Tx, secret string) string {
	local, global := aclstore.FindSecret(tx, secret), aclstore.FindToken(tx, aclstore.FederationDNSAccessor)
	if local == nil || global == nil || !local.GrantsDNS() || Hosts.First(tx, "dns", state.Key(local.AccessorID)) == nil {
		return ""
	}
	return global.SecretID
}
