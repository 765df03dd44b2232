package acl

// Values of acl.down_policy, which applies while the servers cannot resolve tokens.
const (
	DownAllow  = "allow"        // allow all requests
	DownDeny   = "deny"         // deny all requests
	DownExtend = "extend-cache" // use expired cache entries; uncached tokens get the RPC error
	DownAsync  = "async-cache"  // like extend-cache, but refresh cached tokens in the background
)

// A DownAuthorizer applies the allow or deny down policy to a token that could not be resolved.
type DownAuthorizer struct {
	Authorizer
	*Lease
	Cause error
}

// NewDownAuthorizer wraps az with the shortest lease, so that blocking queries soon resolve their token again.
func NewDownAuthorizer(az Authorizer, cause error) *DownAuthorizer {
	return &DownAuthorizer{az, NewLease(0), cause}
}
