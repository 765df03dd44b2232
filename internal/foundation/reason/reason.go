// Package reason names the causes of errors that code acts on. An RPC error code selects the HTTP status and is too coarse for
// that, and the text is for people. A reason survives RPCs and is sent in HTTP response headers.
package reason

import "errors"

// A Kind is the cause of an error. The values are part of the RPC protocol and the HTTP API, and must not change. A receiver
// passes on a value that it does not know.
type Kind string

// The kinds. docs/reference/api.md lists them too.
const (
	Quota            Kind = "quota_exceeded"      // the subject is the quota's name
	PermissionDenied Kind = "permission_denied"   // ACLs or another access rule refused the request
	RolledBack       Kind = "txn_rolled_back"     // an operation of a transaction failed, for none of the other reasons
	SessionTTL       Kind = "invalid_session_ttl" // the TTL is outside the range that the servers accept
	Disabled         Kind = "feature_disabled"    // the configuration disables Connect or peering
	NeedsLictor      Kind = "needs_lictor"        // the servers run Consul, which lacks the feature
	UnknownMethod    Kind = "unknown_method"      // the server's release lacks the RPC method, query or stream
	UnknownPath      Kind = "unknown_path"        // the agent has no such HTTP endpoint
	NoRoute          Kind = "no_route"            // no server of a known datacenter is reachable
	QuorumAtRisk     Kind = "quorum_at_risk"      // a voter may not restart or leave now; the subject lists the voters that are not ready

	// Each of these identifies one sentinel error; see router.Sentinels.
	NoDatacenter    Kind = "unknown_datacenter"
	NoServers       Kind = "no_servers"
	NoLeader        Kind = "no_leader"
	Stalled         Kind = "server_stalled"
	Stopped         Kind = "server_stopping"
	LeadershipLost  Kind = "leadership_lost"
	RPCRate         Kind = "rpc_rate_exceeded"
	ACLNotFound     Kind = "acl_not_found"
	NoToken         Kind = "no_such_token"
	NotBootstrapped Kind = "acl_not_bootstrapped"

	// Other is sent in place of "" where a missing value means that the sender predates reasons.
	Other Kind = "other"
)

// A carrier is an error with a reason. The subject names the object that caused the error, or is empty.
type carrier interface {
	error
	ErrorReason() (kind Kind, subject string)
}

// Get returns the first reason in err's chain and its subject, or zero values. An error type supplies its reason with a method
// ErrorReason that has the same results.
func Get(err error) (kind Kind, subject string) {
	if c, ok := errors.AsType[carrier](err); ok {
		return c.ErrorReason()
	}
	return "", ""
}

// Is reports whether err has the given reason.
func Is(err error, kind Kind) bool {
	got, _ := Get(err)
	return got == kind
}

// With adds a reason to err, which must not be nil. The text and the code stay the same.
func With(err error, kind Kind) error { return WithSubject(err, kind, "") }

// WithSubject is With for a reason that has a subject. It returns err itself if kind is empty.
func WithSubject(err error, kind Kind, subject string) error {
	if kind == "" {
		return err
	}
	return &wrapper{err, kind, subject}
}

type wrapper struct {
	error
	kind    Kind
	subject string
}

func (w *wrapper) Unwrap() error { return w.error }

func (w *wrapper) ErrorReason() (Kind, string) { return w.kind, w.subject }
