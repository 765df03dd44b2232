package acl

// What holds while the servers cannot be asked.
const (
	DownAllow  = "allow"        // everything
	DownDeny   = "deny"         // nothing
	DownExtend = "extend-cache" // what was last heard; tokens that were never asked about get the error
	DownAsync  = "async-cache"  // as extend-cache; and nobody waits for what has been heard once
)

// A DownAuthorizer is what holds for all tokens of which nothing can be heard.
type DownAuthorizer struct {
	Authorizer
	*Lease
	Cause error
}

// NewDownAuthorizer wraps az with the shortest lease, so that blocking queries soon resolve their token again.
func NewDownAuthorizer(az Authorizer, cause error) *DownAuthorizer {
	return &DownAuthorizer{az, NewLease(0), cause}
}
