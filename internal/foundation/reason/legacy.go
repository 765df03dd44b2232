package reason

import (
	"encoding/json"
	"regexp"
	"strings"
)

// Consul sends no reasons, so this file infers them from error texts. That includes Lictor's own errors after a Consul agent has
// passed them on. A new reason needs no rule here unless it can arrive that way.

var (
	quotaText   = regexp.MustCompile(`quota "([\w.-]+)" exceeded: `)
	unknownText = regexp.MustCompile(`^unknown (method|query|stream|transfer|replication type|kind of rows) "`)
)

// FromText returns the reason for the error text of a sender that has no reasons, or zero values.
func FromText(text string) (kind Kind, subject string) {
	if match := quotaText.FindStringSubmatch(text); match != nil {
		return Quota, match[1]
	}
	switch {
	case unknownText.MatchString(text):
		kind = UnknownMethod
	case strings.HasPrefix(text, "Invalid URL path"):
		kind = UnknownPath
	case strings.HasPrefix(text, "Remote DC has no server currently reachable"), strings.HasPrefix(text, "No path to datacenter"):
		kind = NoRoute
	case strings.Contains(text, "Permission denied"):
		kind = PermissionDenied
	case strings.Contains(text, "Invalid Session TTL"):
		kind = SessionTTL
	case strings.Contains(text, "needs Lictor servers"):
		kind = NeedsLictor
	case strings.Contains(text, "must be enabled"):
		kind = Disabled
	}
	return kind, ""
}

// fromBody is FromText for an HTTP response body, which may list the failed operations of a transaction.
func fromBody(body string) (kind Kind, subject string) {
	var txn struct{ Errors []struct{ What string } }
	if json.Unmarshal([]byte(body), &txn) != nil || len(txn.Errors) == 0 {
		return FromText(body)
	}
	for _, failed := range txn.Errors {
		kind, subject = FromText(failed.What)
		if kind != "" {
			return kind, subject
		}
	}
	return RolledBack, ""
}
