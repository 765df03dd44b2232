package cluster

import (
	"context"
	"errors"
	"fmt"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

// checkClientCAs returns an error for each open listener of an enrolled agent that verifies its clients with the agents' CA.
func checkClientCAs(t config.TLS, httpsOpen, grpcOpen bool) error {
	check := func(key string, p config.TLSProtocol, open bool) error {
		if !open || !p.VerifyIncoming || p.CAFile != "" || p.CAPath != "" {
			return nil
		}
		return fmt.Errorf("%s.verify_incoming will reject the programs' certificates after a CA rotation, and enrollment issues no new ones: "+
			"set %[1]s.ca_file to their CA, at another path than the CA for RPC", key)
	}
	return errors.Join(check("tls.https", t.HTTPS, httpsOpen), check("tls.grpc", t.GRPC, grpcOpen))
}

// checkFinish fails if the last step of a CA rotation would lock programs out of the agent that api calls.
func checkFinish(ctx context.Context, c *cli.Console, api *apiclient.Client) error {
	self, err := api.Self(ctx)
	if err != nil { // the rotation itself does not need agent:read
		c.Warnf("Warning: failed to check whether verify_incoming for HTTPS or gRPC depends on the old CA: %v\n", err)
		return nil
	}
	running := self.DebugConfig
	tls := config.TLS{HTTPS: tlsProtocol(running.TLS.HTTPS), GRPC: tlsProtocol(running.TLS.GRPC)}
	lockout := checkClientCAs(tls, len(running.HTTPSAddrs) > 0, running.GRPCTLSPort > 0)
	if lockout == nil {
		return nil
	}
	var status enrollment.Status
	if err := api.Get(ctx, clusterPath, nil, &status); err != nil || status.Rotation != enrollment.StepSwitch { // only then is a CA retired
		return err
	}
	return fmt.Errorf("%w\nDo that on every agent with this setting and run lictor reload, or use -force", lockout)
}

func tlsProtocol(v apiclient.ClientVerification) config.TLSProtocol {
	return config.TLSProtocol{VerifyIncoming: v.VerifyIncoming, CAFile: v.CAFile, CAPath: v.CAPath}
}
