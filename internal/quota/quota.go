// Package quota defines quotas and enforces them. Meters limit the size of KV and service prefixes inside Raft commands, and a
// Limiter limits the requests of tokens on one server. Package manager has the commands and RPCs that change quotas.
package quota

import (
	"cmp"
	"math"
	"regexp"
	"strings"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o quota_gen.go -tests=false -io=false

// The values of Quota.Mode.
const (
	Enforce = "enforce"
	Report  = "report" // count and log, but refuse nothing
)

// WarnAt is the utilization at which operators are warned.
const WarnAt = 0.8

// A Quota limits a KV prefix, a service name prefix or a token. A limit of 0 means no limit.
type Quota struct {
	Name        string
	Description string
	Mode        string

	KeyPrefix string
	MaxKeys   int64
	MaxBytes  int64 // of keys and values together

	ServicePrefix string // case-insensitive, like service names
	MaxInstances  int64

	AccessorID         string  // "" and "*" mean each token that has no quota of its own
	MaxWriteRate       float64 // per second
	MaxReadRate        float64 // per second
	MaxBlockingQueries int64
}

// Usage holds the measures that correspond to the limits of a Quota.
type Usage struct {
	Keys, Bytes, Instances int64
	WriteRate, ReadRate    float64
	BlockingQueries        int64
}

// A Status is a quota as the API returns it.
type Status struct {
	Quota
	Usage       Usage
	Utilization float64 // the highest ratio of usage to limit
	Exceeded    int64   // requests in the last five minutes that were refused, or would have been in enforce mode
}

// Table holds the quotas.
var Table = state.NewTable("quotas", func(q *Quota) string { return q.Name },
	state.Index[Quota]{Name: "token", Keys: state.One(func(q *Quota) string {
		if !q.LimitsTokens() {
			return ""
		}
		return state.Key(strings.ToLower(cmp.Or(q.AccessorID, eachToken)))
	})})

const eachToken = "*"

// LimitsKeys reports whether q is a KV quota.
func (q *Quota) LimitsKeys() bool { return q.MaxKeys != 0 || q.MaxBytes != 0 }

// LimitsServices reports whether q is a service quota.
func (q *Quota) LimitsServices() bool { return q.MaxInstances != 0 }

// LimitsTokens reports whether q is a token quota.
func (q *Quota) LimitsTokens() bool {
	return q.MaxWriteRate != 0 || q.MaxReadRate != 0 || q.MaxBlockingQueries != 0
}

// Limits on the fields of a quota, in bytes.
const (
	maxDescription = 256
	maxPrefix      = 1024
)

var (
	validName     = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)
	validAccessor = regexp.MustCompile(`^(|\*|[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12})$`)
)

// Validate returns an error with the code rpc.Invalid if q cannot be stored.
func (q *Quota) Validate() error {
	invalid := func(format string, args ...any) error {
		return rpc.Errorf(rpc.Invalid, "Invalid quota: "+format, args...)
	}
	for _, m := range q.Measures(Usage{}) {
		if m.Limit < 0 || math.IsNaN(m.Limit) || math.IsInf(m.Limit, 0) {
			return invalid("%s must be a positive number, or 0 for no limit", m.Field)
		}
	}
	keys, services, tokens := q.LimitsKeys(), q.LimitsServices(), q.LimitsTokens()
	switch {
	case !validName.MatchString(q.Name):
		return invalid("the name must have 1 to 64 letters, digits, dots, dashes or underscores, and start with a letter or digit")
	case q.Mode != Enforce && q.Mode != Report:
		return invalid("Mode must be %q or %q", Enforce, Report)
	case len(q.Description) > maxDescription:
		return invalid("Description is longer than %d bytes", maxDescription)
	case len(q.KeyPrefix) > maxPrefix || len(q.ServicePrefix) > maxPrefix:
		return invalid("the prefix is longer than %d bytes", maxPrefix)
	case !keys && !services && !tokens:
		return invalid("set at least one of MaxKeys, MaxBytes, MaxInstances, MaxWriteRate, MaxReadRate and MaxBlockingQueries")
	case keys && services || tokens && (keys || services):
		return invalid("a quota limits either keys, service instances or tokens; create one quota for each")
	case q.KeyPrefix != "" && !keys:
		return invalid("KeyPrefix applies only to MaxKeys and MaxBytes")
	case strings.HasPrefix(q.KeyPrefix, "/"):
		return invalid("KeyPrefix must not begin with a slash")
	case strings.HasSuffix(q.KeyPrefix, "*") || strings.HasSuffix(q.ServicePrefix, "*"):
		return invalid("a prefix is not a pattern: remove the * at its end")
	case q.ServicePrefix != "" && !services:
		return invalid("ServicePrefix applies only to MaxInstances")
	case q.AccessorID != "" && !tokens:
		return invalid("AccessorID applies only to MaxWriteRate, MaxReadRate and MaxBlockingQueries")
	case !validAccessor.MatchString(q.AccessorID):
		return invalid(`AccessorID must be a token's accessor ID, or "*" for each token`)
	}
	return nil
}
