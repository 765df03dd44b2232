package store

import "lictor/internal/rpc"

// Clients match on these texts, which are Consul's.
var (
	errNoToken    = &rpc.Error{Code: rpc.PermissionDenied, Text: "token does not exist: ACL not found"}
	errMethodType = refuse("the Type field of an Auth Method is immutable")
	errNoLocal    = refuse("Local tokens are disabled") // for want of acl.enable_token_replication
)

func errBegun(index uint64) error {
	return rpc.Errorf(rpc.PermissionDenied, "Permission denied: ACL bootstrap no longer allowed (reset index: %d)", index)
}

func errNoMethod(name string) error {
	return rpc.Errorf(rpc.PermissionDenied, "ACL not found: auth method %q not found", name)
}

func errLookup(what string) error {
	return refuse("failed acl %s lookup: index error: UUID must be 36 characters", what)
}

// refuse is an error that clients see with the status 500, as from Consul.
func refuse(format string, args ...any) error { return rpc.Errorf(rpc.Internal, format, args...) }

func errInvalidMethod(cause error) error { return refuse("Invalid Auth Method: %s", cause) }
