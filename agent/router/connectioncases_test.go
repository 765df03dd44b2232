package router

import (
	"strings"
	"testing"

	"lictor/internal/test/kit/connectioncases"
)

func TestConnectionCases(t *testing.T) {
	connectioncases.Run(t, connectioncases.Dial, func(err error) string {
		switch hint := strings.TrimPrefix(ExplainDialError(err).Error(), err.Error()); {
		case strings.Contains(hint, "a firewall may block"):
			return "firewall"
		case strings.Contains(hint, "the server closed"):
			return "closed"
		}
		return "-"
	})
}
