package operator

import (
	"context"
	"flag"
	"net/http"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewGatewayFederationEnable implements "lictor operator gateway-federation enable".
func NewGatewayFederationEnable(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) > 0 {
			return cli.Failf("Too many arguments (expected 0, got %d)", len(args))
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		var enabled bool
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodPost, Path: "/v1/operator/gateway-federation/enable"}, &enabled); err != nil {
			return cli.Failf("Error enabling WAN federation through mesh gateways: %w", err)
		}
		c.Printf("WAN federation through mesh gateways is enabled.\n")
		return nil
	}
}
