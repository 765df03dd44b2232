package store

import "lictor/internal/rpc"

// Clients match on these texts, which are Consul's.
var (
	errMethodType = errorf("the Type field of an Auth Method is immutable")
	errNoLocal    = errorf("Local tokens are disabled") // acl.enable_token_replication is not set
)

var errBootstrapSecretInUse = rpc.Errorf(rpc.Invalid, "invalid BootstrapSecret: the secret is already in use")

func errAlreadyBootstrapped(index uint64) error {
	return rpc.Errorf(rpc.PermissionDenied, "Permission denied: ACL bootstrap no longer allowed (reset index: %d)", index)
}

func errNoMethod(name string) error {
	return rpc.Errorf(rpc.PermissionDenied, "ACL not found: auth method %q not found", name)
}

func errLookup(kind string) error {
	return errorf("failed acl %s lookup: UUID must be 36 characters: give the whole ID", kind)
}

// errorf returns an error that the HTTP API reports with status 500, as Consul does.
func errorf(format string, args ...any) error { return rpc.Errorf(rpc.Internal, format, args...) }

func errInvalidMethod(cause error) error { return errorf("Invalid Auth Method: %s", cause) }
