package initialize

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

const (
	managementFile = "management.token"
	pollInterval   = 250 * time.Millisecond
	attemptTimeout = 5 * time.Second // for one agent, so that an unreachable host does not use up -wait
)

// connectionFlags are the flags of a command that calls the running cluster. Unlike the usual client flags, they take
// the address and certificates from the cluster directory, because the environment may point at another cluster.
type connectionFlags struct {
	console            *cli.Console
	address, tokenFile string
	wait               time.Duration
}

func (f *connectionFlags) declare(fs *flag.FlagSet, c *cli.Console) {
	f.console = c
	fs.StringVar(&f.address, "http-addr", "", "HTTPS `address` of an agent in the primary datacenter. Default: the first server that responds.")
	fs.StringVar(&f.tokenFile, "token-file", "", "Read the management token from this `file`. "+
		"Default: "+managementFile+" in the cluster directory, or else the token in the environment.")
	fs.DurationVar(&f.wait, "wait", 2*time.Minute, "The `duration` to wait for the cluster.")
}

// token returns the management token of the primary datacenter, or "".
func (f *connectionFlags) token(primary *cluster) (string, error) {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	cn := f.console.ClientFlags(fs)
	file := f.tokenFile
	if file == "" && exists(primary.path(managementFile)) {
		file = primary.path(managementFile)
	}
	if err := fs.Set("token-file", file); err != nil {
		return "", err
	}
	return cn.Token()
}

// connect waits until one of the cluster's servers knows a leader, and returns a client for it.
func (f *connectionFlags) connect(ctx context.Context, cl *cluster, token string) (*apiclient.Client, error) {
	var addresses []string
	for _, a := range cl.agents {
		if a.Server && !slices.Contains(addresses, cl.endpoint(a)) {
			addresses = append(addresses, cl.endpoint(a))
		}
	}
	if f.address != "" && cl.Primary == "" {
		addresses = []string{f.address}
	}
	config := cl.clientConfig(f.console, addresses[0])
	if _, err := apiclient.New(config); err != nil { // waiting would not help
		return nil, cli.Failf("%w", err)
	}
	err := poll(ctx, f.wait, func() error {
		var failures []error
		for _, config.Address = range addresses {
			err := checkLeader(ctx, config) // without the token, which may not exist yet
			if err == nil {
				return nil
			}
			failures = append(failures, err)
		}
		return errors.Join(failures...)
	})
	if err == nil {
		config.Token = token
		return apiclient.New(config)
	}
	hint := "Check that the servers are running and can reach each other."
	if !cl.Production {
		hint = "Without -production, agents listen only on loopback: forward a port with ssh -L 8501:127.0.0.1:8501 SERVER."
	}
	if n := len(cl.serverAddresses()); n > 0 && (cl.Expect == 0 || cl.Expect > n) {
		hint += fmt.Sprintf("\nIf all servers have empty data directories, set bootstrap_expect = %d in each one's %s, and restart them.", n, configFile)
	}
	return nil, cli.Failf("No server of %s reported a leader within %s:\n%w\n%s", cl.Datacenter, f.wait, err, hint)
}

// clientConfig returns the settings for calling an agent without a token.
func (cl *cluster) clientConfig(c *cli.Console, address string) apiclient.Config {
	config := apiclient.Config{Address: address, Secure: true, Transport: c.Transport, TLS: apiclient.TLS{CAFile: cl.path("cli", "ca.pem")}}
	if !cl.Production {
		config.TLS.CertFile, config.TLS.KeyFile = cl.path("cli", "cli.pem"), cl.path("cli", "cli-key.pem")
	}
	return config
}

func checkLeader(ctx context.Context, config apiclient.Config) error {
	api, err := apiclient.New(config)
	if err != nil {
		return err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	leader, err := api.Leader(ctx, nil)
	if err != nil || leader != "" {
		return err
	}
	return fmt.Errorf("%s responds, but has no leader", config.Address)
}

// poll repeats try until it succeeds or the limit has passed, and returns its last error.
func poll(ctx context.Context, limit time.Duration, try func() error) error {
	for deadline := time.Now().Add(limit); ; {
		if err := try(); err == nil || time.Now().After(deadline) || !retry.Wait(ctx, nil, pollInterval) {
			return err
		}
	}
}

// members returns the gossip members, including those that have left.
func members(ctx context.Context, api *apiclient.Client) ([]apiclient.Member, error) {
	all, err := api.Members(ctx)
	if err != nil {
		return nil, fmt.Errorf("Error listing members: %w", err)
	}
	if len(all) == 0 {
		return nil, errors.New("Error listing members: the token may not read any node. Give a management token with -token-file")
	}
	return all, nil
}
