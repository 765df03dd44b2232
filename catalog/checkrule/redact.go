package checkrule

import (
	"net/url"
	"regexp"
	"strings"
)

// masked replaces a credential, as in url.URL.Redacted.
const masked = "xxxxx"

// secretParameter matches a query parameter whose name suggests a credential. The group ends before its value.
var secretParameter = regexp.MustCompile(`(?i)([?&;][^=&;#]*(?:auth|code|credential|jwt|key|pass|pw|secret|session|sig|token)[^=&;#]*=)[^&#]*`)

// RedactURL masks the credentials in a check's URL, which need not be valid. Any token that can read a service can read its
// checks' output, so a URL must pass through here before it becomes part of one.
func RedactURL(address string) string {
	return secretParameter.ReplaceAllString(RedactUserinfo(address, address), "${1}"+masked)
}

// RedactUserinfo masks the password of a URL or address wherever text quotes it. A user name without a password is masked too,
// because it is usually a token.
func RedactUserinfo(text, address string) string {
	info := userinfo(address)
	if info == "" {
		return text
	}
	replacement := masked
	if user, password, _ := strings.Cut(info, ":"); password != "" {
		replacement = user + ":" + masked
	}
	return strings.ReplaceAll(text, info+"@", replacement+"@")
}

// userinfo returns the part of an address between the scheme and "@", or "".
func userinfo(address string) string {
	if !strings.Contains(address, "@") {
		return ""
	}
	rest := address
	if _, afterScheme, ok := strings.Cut(address, "://"); ok {
		rest = afterScheme
	}
	// In an invalid URL, the password may contain the characters that end the host.
	u, err := url.Parse(address)
	if end := strings.IndexAny(rest, "/?#"); err == nil && u.Host != "" && end >= 0 {
		rest = rest[:end]
	}
	return rest[:max(strings.LastIndex(rest, "@"), 0)]
}
