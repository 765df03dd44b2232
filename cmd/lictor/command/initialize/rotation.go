package initialize

import (
	"context"
	"flag"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// A rotation replaces a secret that all datacenters share.
type rotation struct {
	connectionFlags
	dirs        dirFlags
	secondaries cli.List
	force       bool
	held        locks
	clusters    []*cluster // the primary first
}

func newRotation(fs *flag.FlagSet, c *cli.Console) *rotation {
	r := new(rotation)
	r.dirs.declare(fs)
	r.declare(fs, c)
	fs.Var(&r.secondaries, "secondary", "The cluster `directory` of a secondary datacenter. Repeat once for each.")
	fs.BoolVar(&r.force, "force", false, "Skip the checks of the running cluster. An agent that misses the rotation is cut off.")
	return r
}

// load locks and loads the directories. The caller must release r.held.
func (r *rotation) load(ctx context.Context, args []string) error {
	primary, err := r.held.load(ctx, r.console, r.dirs, args)
	if err != nil {
		return err
	}
	if primary.Primary != "" {
		return cli.Failf("%s belongs to a secondary datacenter: give it with -secondary, and the directory of %s with -dir", primary.dir, primary.Primary)
	}
	r.clusters = []*cluster{primary}
	for _, dir := range r.secondaries {
		cl, err := r.held.load(ctx, r.console, dirFlags{dir: dir, beside: primary.dir}, nil)
		if err != nil {
			return err
		}
		if _, err := cl.primary(); err != nil {
			return err
		}
		r.clusters = append(r.clusters, cl)
	}
	for _, cl := range r.clusters {
		if err := cl.requireCurrent(ctx, r.console, r.force); err != nil {
			return err
		}
	}
	return nil
}

func (r *rotation) connectTo(ctx context.Context, cl *cluster) (*apiclient.Client, error) {
	token, err := r.token(r.clusters[0])
	if err != nil {
		return nil, err
	}
	return r.connect(ctx, cl, token)
}

// checkMembers checks that each datacenter's directory was given, and passes its members to check.
func (r *rotation) checkMembers(ctx context.Context, check func(*cluster, []apiclient.Member) error) error {
	for _, cl := range r.clusters {
		if !cl.Production && cl.Primary != "" {
			return cli.Failf("Cannot check the agents of %s: without -production, they listen only on loopback", cl.dir)
		}
		api, err := r.connectTo(ctx, cl)
		if err != nil {
			return err
		}
		datacenters, err := api.Datacenters(ctx)
		if err != nil {
			return cli.Failf("Error listing datacenters: %w", err)
		}
		for _, dc := range datacenters {
			if !slices.ContainsFunc(r.clusters, func(cl *cluster) bool { return cl.Datacenter == dc }) {
				return cli.Failf("The datacenter %s shares the CA and the gossip key: give its directory with -secondary", dc)
			}
		}
		all, err := members(ctx, api)
		if err == nil {
			err = check(cl, all)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unlessForced runs a check of the running cluster.
func (r *rotation) unlessForced(check func() error) error {
	if r.force {
		return nil
	}
	if err := check(); err != nil {
		return cli.Failf("%w\nNothing was changed. -force skips this check.", err)
	}
	return nil
}
