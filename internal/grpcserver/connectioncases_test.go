package grpcserver

import (
	"testing"

	"lictor/internal/test/kit/connectioncases"
)

func TestConnectionCases(t *testing.T) {
	connectioncases.Run(t, connectioncases.GRPC, func(err error) string { return connectioncases.Bool(isAlertFromClient(err)) })
}
