package cluster

import (
	"cmp"
	"context"
	"strings"

	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
	"lictor/internal/enrollment"
)

// readToken takes the datacenter and the domain from -token-file, if that is set.
func (cmd *createCommand) readToken(addresses []string) (err error) {
	if cmd.tokenFile == "" {
		return cli.NoArguments(addresses)
	}
	if len(addresses) == 0 {
		return cli.Usagef("Expected the address of a server of the primary datacenter")
	}
	if err := checkAddresses(addresses); err != nil {
		return err
	}
	if _, cmd.token, err = readJoinToken(cmd.console, cmd.tokenFile); err != nil {
		return cli.Failf("Error reading the join token: %w", err)
	}
	t, r := cmd.token, &cmd.requested
	datacenter, domain := cmp.Or(r.Datacenter, t.Datacenter), cmp.Or(strings.Trim(r.Domain, "."), t.Domain)
	switch {
	case t.Role != enrollment.RoleDatacenter:
		return cli.Failf("The join token is for a %s: give it to lictor cluster join, or get one from lictor cluster datacenter token", t.Role)
	case cmd.hasCertificateFlags():
		return cli.Failf("-token-file cannot be combined with -dns-name, -dns-domain or -cert-lifetime: the primary datacenter sets them")
	case !strings.EqualFold(datacenter, t.Datacenter) || !strings.EqualFold(domain, t.Domain):
		return cli.Failf("The join token is for datacenter %s with the domain %s, not %s with %s", t.Datacenter, t.Domain, datacenter, domain)
	}
	cmd.primary, r.Datacenter, r.Domain = addresses, t.Datacenter, t.Domain
	return nil
}

// joinFederation replaces the source with the primary datacenter's, if there is a token.
func (cmd *createCommand) joinFederation(ctx context.Context, state *enroll.Host) error {
	if cmd.tokenFile == "" {
		return nil
	}
	var roots []string
	if cmd.source != nil {
		roots = cmd.source.Authority.Roots()
	}
	return cmd.callServers(ctx, func(ctx context.Context) (err error) {
		cmd.source, err = state.JoinFederation(ctx, cmd.token, cmd.primary, roots)
		return err
	})
}
