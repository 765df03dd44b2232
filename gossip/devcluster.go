package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"lictor/internal/foundation/retry"
)

// A -dev server with addresses to join starts without a cluster ID, so any cluster would admit it and make it a voter without a
// disk. Until it has a cluster, it therefore meets only other -dev servers. It also refuses a client agent without a cluster, which
// could go on to join other servers and tell them of this one.

const notDevRemedy = "a -dev server joins only -dev servers: " +
	"add -server=false to join as a client agent, or replace -dev with -server and -data-dir"

var (
	errNotDev      = errors.New(notDevRemedy)
	errDevStarting = errors.New("this -dev server admits client agents once it has a cluster, which takes a few seconds")
)

// devClusterWait limits how long a refused join waits for this -dev server's cluster.
const devClusterWait = 10 * time.Second

// An unlistedError means that a join target did not list its members. It matters only if no other target can be joined.
type unlistedError struct{ error }

// seeksDevCluster reports whether Config.OnlyDevServers still applies.
func (j *joinCheck) seeksDevCluster() bool {
	return j.pool.cfg.OnlyDevServers && !j.merged.Load() && j.pool.ClusterID() == ""
}

// awaitDevCluster waits until this server has a cluster, and reports whether it has one.
func (j *joinCheck) awaitDevCluster(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, devClusterWait)
	defer cancel()
	for j.seeksDevCluster() {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// checkDev fails if a member is a server without -dev, or a client agent without a cluster.
func (j *joinCheck) checkDev(members []Member) (err error) {
	hasCluster := j.hasLictorCluster(members)
	for _, m := range members {
		switch {
		case m.IsServer() && !m.Meta.Dev:
			return fmt.Errorf("server %q at %s: %w", m.Name, m.AddrPort(), errNotDev)
		case isClient(m) && !hasCluster:
			err = fmt.Errorf("client %q at %s: %w", m.Name, m.AddrPort(), errDevStarting)
		}
	}
	return err
}

// checkLoopback fails if the members include a server, and one of them could not reach this server's loopback address.
func (j *joinCheck) checkLoopback(members []Member) error {
	cfg := &j.pool.cfg
	if cfg.OnOtherHost == nil || !slices.ContainsFunc(members, Member.IsServer) {
		return nil
	}
	if i := slices.IndexFunc(members, func(m Member) bool { return cfg.OnOtherHost(m.Addr) }); i >= 0 {
		return fmt.Errorf("member %q at %s is on another host, and cannot reach the loopback address of this -dev server: "+
			"restart this server with -bind=ADDRESS, using an address that other hosts can reach", members[i].Name, members[i].AddrPort())
	}
	return nil
}

// devRemedy returns the end of the message with which a -dev server refuses a server of another cluster, or "" for other agents.
func devRemedy(own, other Tags) string {
	switch {
	case !own.Dev:
		return ""
	case other.Dev:
		return "; to form one cluster, restart one of these -dev agents with -join and without -bootstrap while the other is running"
	}
	return "; " + notDevRemedy
}
