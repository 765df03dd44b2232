// Package problem records what keeps failing on an agent, for its log, its API and its metrics. Loops that retry report each
// result, and listeners report the peers that they refuse. Neither logs the failure: the Tracker logs the first one, one line a minute,
// and the recovery.
//
// It only observes: no retry, timeout, status or routing may depend on a Tracker. Whoever has agent:read sees the errors, so they
// must hold no token, key or credential. The package itself omits only the query and the user info of a URL.
package problem

import (
	"log/slog"
	"slices"
	"time"
)

// A Code names a kind of problem. Operators search for it and alert on it, so a released code never changes.
type Code string

// Attribute is the key of a Code in log lines.
const Attribute = "problem"

// A Problem is the current failure of one loop or listener.
type Problem struct {
	Code        Code      // the kind of problem, which has a section in the manual
	Summary     string    // what fails
	Subject     string    `json:",omitempty"` // the server, datacenter or other party; for a listener, the last peer that it refused
	Error       string    // the last error, which can contain text from a peer
	Advice      string    // the usual remedy, or that of this error
	Since       time.Time // of the first failure after the last success
	Last        time.Time // of the last failure
	Count       uint64    // failures since then
	Persistent  bool      // it has lasted long enough for a warning
	NeedsAction bool      // this kind of problem rarely ends without a person
	CausedBy    Code      `json:",omitempty"` // another listed problem that explains this one
}

// A Kind describes the problems that share a Code.
type Kind struct {
	Code            Code
	Summary, Advice string // Advice must destroy no data; see WithAdvice
	// After is how long failures must repeat to be persistent. Zero means 15 s. It must exceed what a restart or an election causes.
	After time.Duration
	// Expires is the time without a report after which a problem is removed. Zero means five minutes.
	Expires time.Duration
	// Causes lists the problems that explain this one. While one of them exists, this one neither repeats its log line nor counts in the gauge.
	Causes []Code
	// NeedsAction means that the problem rarely ends without a person, so the alert covers it.
	NeedsAction bool
	// Quiet means that healthy agents have brief failures of this kind. Its first line waits until it is persistent and has no cause.
	Quiet bool
	// Level is that of the failures in the log. Zero means warn.
	Level slog.Level
	// Repeat is the time between the lines of a lasting problem. Zero means a minute.
	Repeat time.Duration
}

const (
	// AtOnce as Kind.After makes the first report persistent. It suits a condition that cannot be transient.
	AtOnce time.Duration = -1
	// Never as Kind.Expires suits a loop that retries rarely. It must call Tracker.Forget when it stops.
	Never time.Duration = 1<<63 - 1
)

// Kinds returns all kinds. Each precedes those that it can cause.
func Kinds() []Kind {
	return slices.Concat(certificateKinds(), membershipKinds(), serverKinds(), taskKinds(), listenerKinds())
}
