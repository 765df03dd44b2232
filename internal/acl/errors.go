package acl

import (
	"errors"

	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// Clients match on the first four texts, which are Consul's.
var (
	// ErrNotFound means that no token has the request's secret.
	ErrNotFound = tokenError(reason.ACLNotFound, "ACL not found")
	// ErrNoToken means that the token to be read or changed does not exist.
	ErrNoToken = tokenError(reason.NoToken, "token does not exist: ACL not found")
	// ErrNotBootstrapped replaces ErrNotFound until ACLs are bootstrapped.
	ErrNotBootstrapped = tokenError(reason.NotBootstrapped, "ACL system must be bootstrapped before making any requests that require authorization: ACL not found")
	// ErrDisabled means that ACLs are disabled.
	ErrDisabled error = &rpc.Error{Code: CodeDisabled, Text: "ACL support disabled"}
	// ErrOutdated means that the ACL state changed during a request, so its token must be resolved again.
	ErrOutdated error = &rpc.Error{Code: rpc.Internal, Text: "token permissions changed during the request"}
)

// CodeDisabled is the code of ErrDisabled.
const CodeDisabled rpc.Code = "acl_disabled"

func tokenError(kind reason.Kind, text string) error {
	return reason.With(&rpc.Error{Code: rpc.PermissionDenied, Text: text}, kind)
}

// IsUnknownToken reports whether err means that a token does not exist, as opposed to lacking a permission.
func IsUnknownToken(err error) bool {
	return errors.Is(err, ErrNotFound) || errors.Is(err, ErrNoToken) || errors.Is(err, ErrNotBootstrapped)
}

// ErrorReason returns reason.PermissionDenied.
func (*Denial) ErrorReason() (reason.Kind, string) { return reason.PermissionDenied, "" }
