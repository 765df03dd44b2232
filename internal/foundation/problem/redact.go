package problem

import (
	"regexp"
	"strings"
)

var (
	urlUserInfo = regexp.MustCompile(`://[^\s/?"]*@`)
	// A query ends at the closing quote, or else before a space and the punctuation that precedes it.
	urlQuery = regexp.MustCompile(`("[\w+.-]+://[^\s?"]*)\?(?:\\"[^\s:]|[^"])*|(://[^\s?"]*)\?\S*[^\s:,;)\]]`)
)

// Redact omits the query and the user info of each URL in text, because they can hold a key.
func Redact(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	return urlQuery.ReplaceAllString(urlUserInfo.ReplaceAllString(text, "://"), "$1$2")
}
