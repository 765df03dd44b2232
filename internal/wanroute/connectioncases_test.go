package wanroute

import (
	"testing"

	"lictor/internal/test/kit/connectioncases"
)

func TestConnectionCases(t *testing.T) {
	words := map[Step]string{StepCertificateName: "name", StepTLS: "tls", StepServer: "server"}
	connectioncases.Run(t, connectioncases.Step, func(err error) string { return words[handshakeStep(Direct, err)] })
}
