package server

import (
	"testing"

	"lictor/internal/test/kit/connectioncases"
)

func TestConnectionCases(t *testing.T) {
	connectioncases.Run(t, connectioncases.Voter, func(err error) string { return connectioncases.Bool(failedTLS(err)) })
}
