package tlsconfig

import (
	"strings"
	"testing"

	"lictor/internal/test/kit/connectioncases"
)

func TestConnectionCases(t *testing.T) {
	connectioncases.Run(t, connectioncases.Listener, func(err error) string {
		refusal := ExplainRefusal(err)
		if refusal == nil {
			return "-"
		}
		for _, word := range []string{"rejected", "openssl", "plaintext"} {
			if strings.Contains(strings.ToLower(refusal.Error()), word) {
				return word
			}
		}
		return "same"
	})
}
