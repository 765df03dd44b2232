package outbound

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"lictor/catalog/preparedquery"
	"lictor/internal/acl"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Consul's errors are only texts. These lists classify them by their start, or by their end for network errors, because the rest
// may quote a user's key or name.
var (
	sentinels = []error{state.ErrNoLeader, acl.ErrNotFound, acl.ErrNoToken, acl.ErrNotBootstrapped, acl.ErrDisabled, rpc.ErrNoDatacenter,
		preparedquery.ErrNotFound}

	// The request was not executed, and may succeed later or on another server.
	notExecutedTexts = []string{"No cluster leader", "Not ready to serve consistent reads", "node is not the leader",
		"leadership transfer in progress", "rpc error getting client", "timed out enqueuing operation", "Raft leader not found in server lookup mapping"}
	// The server lost its leadership or stopped while it executed the request.
	interruptedTexts = []string{"leadership lost while committing log", "raft is already shutdown"}
	// The server's connection to the next server broke.
	brokenEndings = []string{"EOF", "stream closed", "stream reset", "session shutdown", "keepalive timeout", "i/o deadline reached",
		"i/o timeout", "connection write timeout", "connection reset by peer", "broken pipe", "use of closed network connection"}
	limitedTexts = []string{"Rate limit reached", "RPC rate limit exceeded", "rate limit exceeded"}
)

// ErrRetryElsewhere means that limits.request_limits of one Consul server refused a request before executing it.
var ErrRetryElsewhere = rpc.Errorf(rpc.Limited, "rate limit exceeded, try a different server")

// forwardedPrefix is added to an error by each server that forwarded the request.
const forwardedPrefix = "rpc error making call: "

// TranslateError gives a ServerError the code and reason that a Lictor server would have used. It returns other errors unchanged.
func (c *Client) TranslateError(err error, write bool) error {
	remote, ok := errors.AsType[wire.ServerError](err)
	if !ok {
		return err
	}
	text := string(remote)
	for strings.HasPrefix(text, forwardedPrefix) {
		text = text[len(forwardedPrefix):]
	}
	if i := slices.IndexFunc(sentinels, func(s error) bool { return s.Error() == text }); i >= 0 {
		return sentinels[i]
	}
	cause := strings.TrimPrefix(text, "raft apply failed: ")
	startsWith := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(start string) bool { return strings.HasPrefix(cause, start) })
	}
	broken := text != string(remote) && slices.ContainsFunc(brokenEndings, func(end string) bool { return strings.HasSuffix(text, end) })
	code := rpc.Internal
	switch {
	case strings.Contains(text, "Permission denied"), strings.Contains(text, "ACL not found"), startsWith("ACL bootstrap no longer allowed"):
		code = rpc.PermissionDenied
	case startsWith(notExecutedTexts...):
		code = rpc.NoLeader
	case startsWith(interruptedTexts...), broken:
		if code = rpc.NoLeader; write {
			code, text = rpc.CodeOf(state.ErrOutcomeUnknown), "the request may or may not have been applied: "+text
		}
	case startsWith("Remote DC has no server currently reachable", rpc.ErrNoDatacenter.Error()):
		code = rpc.NoDatacenter
	case startsWith("rate limit exceeded") && strings.Contains(text, "different server"):
		return ErrRetryElsewhere
	case startsWith(limitedTexts...):
		code = rpc.Limited
	case startsWith("Intention not found"):
		code = rpc.NotFound
	case startsWith("rpc: can't find "):
		return rpc.Errorf(rpc.NotImplemented, "this request needs newer Consul servers or Lictor servers: %s (%s)", c.describeServer(), text)
	}
	kind, subject := reason.FromText(text)
	return reason.WithSubject(rpc.Errorf(code, "%s", text), kind, subject)
}

// isMissingACLObject reports whether a Consul server lacks the object to delete. An unknown request token is only "ACL not found".
func isMissingACLObject(err error) bool {
	return err != nil && strings.HasSuffix(err.Error(), " does not exist: ACL not found")
}

// isAlreadyDeregistered reports whether a Consul server lacks the service or check to deregister.
func isAlreadyDeregistered(err error) bool {
	return err != nil && (strings.HasPrefix(err.Error(), "Unknown service") || strings.HasPrefix(err.Error(), "Unknown check"))
}

func undecodable(method string, err error) error {
	return rpc.Errorf(rpc.Internal, "failed to decode a Consul server's reply to %s: %v", method, err)
}

func (c *Client) describeServer() string {
	return fmt.Sprintf("datacenter %q runs Consul %s", c.Server.Datacenter, c.Server.Version)
}

// needsLictor returns the error for a feature that Consul lacks.
func (c *Client) needsLictor(feature string) error {
	return reason.With(rpc.Errorf(rpc.NotImplemented, "%s needs Lictor servers: %s", feature, c.describeServer()), reason.NeedsLictor)
}

func (c *Client) version() consulversion.Version { return consulversion.Of(c.Server.Version) }

// has reports whether the server has a feature.
func (c *Client) has(f consulversion.Feature) bool { return c.version().Has(f) }

// requireVersion fails if a feature is used and the server lacks it. Such a server would silently ignore the argument.
func (c *Client) requireVersion(used bool, f consulversion.Feature) error {
	switch {
	case !used || c.has(f):
		return nil
	case !new(consulversion.Version).Has(f): // clients know this text and reason for all that Consul 1.21 lacks
		return c.needsLictor("before Consul " + f.Since.String() + ", " + f.Name)
	}
	return rpc.Errorf(rpc.NotImplemented, "%s needs Consul %s or Lictor servers: %s", f.Name, f.Since, c.describeServer())
}

// Unsupported returns the error for a method, query or stream that has no translation.
func (c *Client) Unsupported(name string) error {
	if c.FeatureOf != nil {
		name = cmp.Or(c.FeatureOf(name), name)
	}
	return c.needsLictor(name)
}
