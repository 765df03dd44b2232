package httpapi

import (
	"net/http"
	"slices"

	"lictor/internal/acl"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
)

// hidePrivateKeys returns the entries without their private keys, unless the token has mesh:write. The servers return a key to
// mesh:read, because the agent of a gateway needs it.
func (h configEntryHandler) hidePrivateKeys(r *http.Request, entries []*configentry.Entry) ([]*configentry.Entry, error) {
	if !slices.ContainsFunc(entries, (*configentry.Entry).HasPrivateKey) {
		return entries, nil
	}
	err := h.requireGuarded(r, acl.Mesh, "")
	if err == nil {
		return entries, nil
	}
	if rpc.CodeOf(err) != rpc.PermissionDenied {
		return nil, err
	}
	hidden := make([]*configentry.Entry, len(entries))
	for i, e := range entries {
		hidden[i] = e.WithoutPrivateKey()
	}
	return hidden, nil
}
