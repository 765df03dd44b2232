package acl

import "lictor/internal/rpc"

// The texts are Consul's: clients look for them.
var (
	// ErrNotFound tells that there is no token with the secret that a request has come with.
	ErrNotFound error = &rpc.Error{Code: rpc.PermissionDenied, Text: "ACL not found"}
	// ErrNotBootstrapped is ErrNotFound before there has been any token.
	ErrNotBootstrapped error = &rpc.Error{Code: rpc.PermissionDenied, Text: "ACL system must be bootstrapped before making any requests that require authorization: ACL not found"}
	// ErrDisabled tells that there are no ACLs.
	ErrDisabled error = &rpc.Error{Code: CodeDisabled, Text: "ACL support disabled"}
	// ErrOutdated tells that a token has to be resolved again: the state that a call is answered from has changed since.
	ErrOutdated error = &rpc.Error{Code: rpc.Internal, Text: "the rights of the token have changed"}
)

// CodeDisabled is the code of ErrDisabled.
const CodeDisabled rpc.Code = "acl_disabled"
