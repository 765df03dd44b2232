package rpc

import (
	"errors"
	"testing"

	"lictor/internal/test/kit/connectioncases"
)

func TestConnectionCases(t *testing.T) {
	words := map[error]string{ErrGatewayWrongName: "name", ErrGatewayUntrusted: "untrusted", ErrGatewayRefused: "refused", ErrGatewayClosed: "closed"}
	connectioncases.Run(t, connectioncases.Gateway, func(err error) string {
		for sentinel, word := range words {
			if errors.Is(explainHandshake(err), sentinel) {
				return word
			}
		}
		return "other"
	})
}
