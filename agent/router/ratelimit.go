package router

import (
	"errors"

	"lictor/internal/consulwire/outbound"
)

// IsRetryElsewhere reports whether a Consul server's own rate limit refused a request, which another server may accept.
func IsRetryElsewhere(err error) bool { return errors.Is(err, outbound.ErrRetryElsewhere) }
