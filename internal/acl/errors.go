package acl

import "lictor/internal/rpc"

// Clients match on the first four texts, which are Consul's.
var (
	// ErrNotFound means that no token has the request's secret.
	ErrNotFound error = &rpc.Error{Code: rpc.PermissionDenied, Text: "ACL not found"}
	// ErrNoToken means that the token to be read or changed does not exist.
	ErrNoToken error = &rpc.Error{Code: rpc.PermissionDenied, Text: "token does not exist: ACL not found"}
	// ErrNotBootstrapped replaces ErrNotFound until ACLs are bootstrapped.
	ErrNotBootstrapped error = &rpc.Error{Code: rpc.PermissionDenied, Text: "ACL system must be bootstrapped before making any requests that require authorization: ACL not found"}
	// ErrDisabled means that ACLs are disabled.
	ErrDisabled error = &rpc.Error{Code: CodeDisabled, Text: "ACL support disabled"}
	// ErrOutdated means that the ACL state changed during a request, so its token must be resolved again.
	ErrOutdated error = &rpc.Error{Code: rpc.Internal, Text: "token permissions changed during the request"}
)

// CodeDisabled is the code of ErrDisabled.
const CodeDisabled rpc.Code = "acl_disabled"
