package cluster

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

// NewRotateGossipKey implements "lictor cluster rotate-gossip-key".
func NewRotateGossipKey(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	wan := fs.Bool("wan", false, "Replace the WAN key of all datacenters instead of this one's LAN key. Run it in the primary.")
	force := fs.Bool("force", false, "With -wan: continue although a datacenter lags. It leaves WAN gossip until it reaches the primary.")
	return withClient(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client) error {
		request, key := apiclient.Request{Method: http.MethodPut, Path: clusterPath + "/rotate-gossip-key"}, "gossip key"
		if *wan {
			request.Path, request.Query, key = clusterPath+"/rotate-wan-key", url.Values{"force": {strconv.FormatBool(*force)}}, "WAN gossip key"
		} else if *force {
			return cli.Failf("-force needs -wan")
		}
		if err := api.Call(ctx, request, nil); err != nil {
			return cli.Failf("Error rotating the %s: %w", key, err)
		}
		c.Printf("==> Replaced the %s\n", key)
		return nil
	})
}

// NewCA implements "lictor cluster ca".
func NewCA(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return withClient(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client) error {
		roots, err := readRoots(ctx, api)
		c.Printf("%s", roots)
		return err
	})
}

// readRoots returns the trusted CA certificates as PEM.
func readRoots(ctx context.Context, api *apiclient.Client) (string, error) {
	var roots enrollment.Roots
	if err := api.Get(ctx, clusterPath+"/ca", nil, &roots); err != nil {
		return "", cli.Failf("Error reading the CA: %w", err)
	}
	return strings.Join(roots.Roots, ""), nil
}

// NewRotateCATrust implements "lictor cluster rotate-ca trust".
func NewRotateCATrust(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return newCAStep(fs, c, enrollment.StepTrust, "==> Created a new CA. The agents trust both CAs\n"+
		"==> An Envoy that lictor connect envoy started on Linux, without a template, follows its agent's CA file. Restart any other\n"+
		"    Envoy on an agent's gRPC TLS port with both CAs before the switch step, or it gets no more updates once it reconnects\n"+
		"==> Give the output of lictor cluster ca to everything that has a copy of the CA, then run lictor cluster rotate-ca switch\n")
}

// NewRotateCASwitch implements "lictor cluster rotate-ca switch".
func NewRotateCASwitch(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return newCAStep(fs, c, enrollment.StepSwitch, "==> The new CA issues all certificates. Next, run lictor cluster rotate-ca finish\n")
}

// NewRotateCAFinish implements "lictor cluster rotate-ca finish".
func NewRotateCAFinish(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return newCAStep(fs, c, enrollment.StepFinish, "==> The agents trust only the new CA\n")
}

func newCAStep(fs *flag.FlagSet, c *cli.Console, step, done string) cli.RunFunc {
	var names nameFlags
	var force bool
	const forceHelp = "Continue although live agents or datacenters have not received the previous step"
	switch step {
	case enrollment.StepTrust:
		names.declare(fs)
	case enrollment.StepSwitch:
		fs.BoolVar(&force, "force", false, forceHelp+".")
	case enrollment.StepFinish:
		fs.BoolVar(&force, "force", false, forceHelp+", or this agent verifies HTTPS or gRPC clients with the old CA.")
	}
	return withClient(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client) error {
		if step == enrollment.StepFinish && !force {
			if err := checkFinish(ctx, c, api); err != nil {
				return cli.Failf("Error rotating the CA: %w", err)
			}
		}
		request := enrollment.RotateRequest{Step: step, Force: force, ServerNames: names.servers, Domains: names.domains}
		var rotated enrollment.Rotated
		if err := cli.Send(ctx, api, http.MethodPut, clusterPath+"/rotate-ca", request, &rotated); err != nil {
			return cli.Failf("Error rotating the CA: %w", err)
		}
		c.Printf("%s", done)
		if len(rotated.OldTokens) > 0 {
			c.Printf("==> These join tokens still work, but pin a former CA. If its key may have leaked, revoke and replace them:\n")
			printTokens(c, rotated.OldTokens)
		}
		return nil
	})
}
