package cluster

import (
	"context"
	"flag"
	"net/http"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

const restartAdvice = "run lictor restart on each server"

// withName returns a command that takes a datacenter's name and calls the HTTP API.
func withName(cn *cli.Connection, run func(ctx context.Context, api *apiclient.Client, name string) error) cli.RunFunc {
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("Expected one argument, a datacenter's name, got %d", len(args))
		}
		api, err := cn.Client()
		if err != nil {
			return err
		}
		return run(ctx, api, strings.ToLower(args[0]))
	}
}

// NewDatacenterToken implements "lictor cluster datacenter token".
func NewDatacenterToken(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	ttl := fs.String("ttl", "", "The `duration` until the token expires, or 0 for never. Default: 24h.")
	return withName(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client, name string) error {
		request := enrollment.TokenRequest{Role: enrollment.RoleDatacenter, Datacenter: name, TTL: *ttl, Description: "Datacenter " + name}
		var created enrollment.CreatedToken
		if err := cli.Send(ctx, api, http.MethodPut, clusterPath+"/token", request, &created); err != nil {
			return cli.Failf("Error creating the join token: %w", err)
		}
		c.Printf("%s\n", created.Token)
		return nil
	})
}

// NewDatacenterRetire implements "lictor cluster datacenter retire".
func NewDatacenterRetire(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	force := fs.Bool("force", false, "Retire the datacenter although gossip lists one of its servers as alive.")
	return withName(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client, name string) error {
		if err := cli.Send(ctx, api, http.MethodPut, clusterPath+"/datacenter/retire", enrollment.RetireRequest{Name: name, Force: *force}, nil); err != nil {
			return cli.Failf("Error retiring %s: %w", name, err)
		}
		c.Printf("==> Retired %s, and revoked its credential and its replication token\n", name)
		printLeftovers(c)
		return nil
	})
}

func printLeftovers(c *cli.Console) {
	c.Printf("==> Unless you erase its servers' disks and backups, replace what they still have, in this order:\n")
	cli.WriteColumns(c, [][]string{
		{"Every global ACL token", "lictor acl token clone, then lictor acl token delete"},
		{"The agent CA's signing key", "lictor cluster rotate-ca"},
		{"The WAN gossip key", "lictor cluster rotate-gossip-key -wan"},
		{"A mesh CA certificate, with the service mesh", "lictor connect ca set-config"},
	}, "    ")
}

// NewDatacenterPromote implements "lictor cluster datacenter promote".
func NewDatacenterPromote(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	force := fs.Bool("force", false, "Promote although gossip lists a server of the primary as alive. In the primary, overrule another promotion.")
	return withName(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client, name string) error {
		status, err := readStatus(ctx, api)
		if err != nil {
			return err
		}
		if status.Datacenter != name {
			return cli.Failf("This agent is in datacenter %s: run the command on an agent of %s", status.Datacenter, name)
		}
		if err := cli.Send(ctx, api, http.MethodPut, clusterPath+"/datacenter/promote", enrollment.PromoteRequest{Force: *force}, nil); err != nil {
			return cli.Failf("Error promoting %s: %w", name, err)
		}
		c.Printf("==> %s is the primary datacenter. Here, and then in each secondary, %s\n", name, restartAdvice)
		if status.Primary != name {
			c.Printf("==> Retired the former primary, %s\n", status.Primary)
			printLeftovers(c)
		}
		return nil
	})
}

// NewDatacenterJoin implements "lictor cluster datacenter join".
func NewDatacenterJoin(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	file := fs.String("join-token-file", "", "Read this datacenter's join token from this `file`, or from standard input if it is -.")
	return func(ctx context.Context, args []string) error {
		if len(args) == 0 {
			return cli.Usagef("Expected the address of a server of the primary datacenter")
		}
		if err := checkAddresses(args); err != nil {
			return err
		}
		token, _, err := readJoinToken(c, *file)
		if err != nil {
			return cli.Failf("Error reading the join token: %w", err)
		}
		api, err := cn.Client()
		if err != nil {
			return err
		}
		request := enrollment.RejoinRequest{Addresses: args, Token: token}
		if err := cli.Send(ctx, api, http.MethodPut, clusterPath+"/datacenter/join", request, nil); err != nil {
			return cli.Failf("Error joining the federation: %w", err)
		}
		status, err := readStatus(ctx, api)
		if err != nil {
			return err
		}
		c.Printf("==> %s is a secondary of %s\n", status.Datacenter, status.Primary)
		if status.NeedsRestart {
			c.Printf("==> Now %s. The primary's policies, roles, global tokens and config entries then replace this datacenter's\n", restartAdvice)
		}
		return nil
	}
}

// checkAddresses refuses positional arguments that cannot be server addresses.
func checkAddresses(args []string) error {
	switch {
	case slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }):
		return cli.Failf("Flags must come before the addresses")
	case slices.ContainsFunc(args, isJoinToken): // it would be sent to a DNS resolver
		return cli.Failf("An argument is a join token. Pass it with -token-file")
	}
	return nil
}
