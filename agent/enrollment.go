package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"lictor/agent/config"
	"lictor/agent/enroll"
	"lictor/agent/join"
	"lictor/gossip"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/retry"
	"lictor/internal/state"
	"lictor/raftstore"
)

// OpenEnrollment opens the enrollment files of a configuration without starting an agent. A nil network means the operating system's.
func OpenEnrollment(c *config.Config, network gossip.Network) (*enroll.Host, error) {
	if !c.Enrollment.Enabled {
		return nil, errors.New("enrollment.enabled is not set")
	}
	e := &env{Cfg: c}
	e.current.Store(c)
	if err := (&dataDirectory{e}).openKeys(); err != nil {
		return nil, err
	}
	if network == nil {
		network = gossip.Sockets()
	}
	return (&transport{env: e, network: network}).openHost()
}

func (tr *transport) openHost() (*enroll.Host, error) {
	return enroll.Open(enroll.Config{Settings: tr.current.Load, Keyring: &tr.keyring, Dial: tr.lan().Dial, Discover: new(join.Discoverer).Discover,
		DialFrom: func(ctx context.Context, source netip.Addr, address string) (net.Conn, error) {
			return tr.from(source).Dial(ctx, address)
		}})
}

// enrolledSource gets the certificate, gossip keys and tokens through enrollment.
type enrolledSource struct {
	fileSource
	renewer *enroll.Renewer
}

// openEnrolledSource loads the saved credentials, or waits for the first ones.
func openEnrolledSource(a *Agent) (_ credentialSource, err error) {
	if a.enrolled, err = a.transport.openHost(); err == nil {
		err = extendingStartTimeout(func() error { return a.enrolled.JoinAtStart(a.ctx, a.Log) })
	}
	if err != nil {
		return nil, fmt.Errorf("enrollment: %w", err)
	}
	a.implied.primary = a.enrolled.Primary()
	if f := a.enrolled.Founding(); f != nil {
		a.implied.bootstrap, a.implied.awaitRestore = true, f.Rebuild
	}
	a.implied.apply(a.Cfg)
	return &enrolledSource{fileSource: fileSource{a}}, nil
}

// checkEnrolled fails if the new agent could not start from saved credentials.
func checkEnrolled(c *config.Config) error {
	if !c.Enrollment.Enabled {
		return refuseEnrolledData(c)
	}
	host, err := OpenEnrollment(c, nil)
	if err == nil && !host.Enrolled() {
		return errors.New("enrollment is enabled, but this host has no saved credentials: run lictor cluster join first")
	}
	return err
}

// refuseEnrolledData keeps a server whose enrollment block is lost from serving the cluster's data and signing key without ACLs.
func refuseEnrolledData(c *config.Config) error {
	if _, err := os.Stat(enroll.Path(c.DataDir())); err == nil && c.DataDir() != "" && !c.ACL.Enabled {
		return fmt.Errorf("%s belongs to an enrolled agent, but enrollment.enabled is not set: restore that setting, or erase the directory", c.DataDir())
	}
	return nil
}

// impliedSettings are those that an enrolled agent's record implies at its start. They last until it stops.
type impliedSettings struct {
	bootstrap, awaitRestore bool
	primary                 string // empty unless the cluster is federated
}

func (m impliedSettings) apply(c *config.Config) {
	if m.primary != "" && m.primary != c.Node.Datacenter {
		c.Federate.Primary, c.ACL.TokenReplication = m.primary, true
	}
	if m.bootstrap {
		c.Server.Bootstrap, c.Server.AwaitRestore = true, m.awaitRestore
	}
}

// founding implements server.Config.Founding.
func (e *env) founding() *enrollment.Founding {
	if e.enrolled == nil {
		return nil
	}
	return e.enrolled.Founding()
}

func (a *enrolledSource) install() (err error) {
	a.renewer, err = enroll.NewRenewer(a.enrolled, enroll.RenewerConfig{Certs: a.transport.certs, Tokens: a.Tokens, Metrics: a.Metrics,
		Log: a.Log.With("module", "agent.enrollment"), Problems: a.Problems})
	return err
}

func (a *enrolledSource) renew() { a.renewer.Renew() }

func (a *enrolledSource) reencrypt() error {
	return errors.Join(a.fileSource.reencrypt(), a.enrolled.Reencrypt())
}

// start runs the renewer. It stops first, while the agent still has the lock of the data directory.
func (a *enrolledSource) start() {
	goal := a.lanGoal()
	c := enroll.Cluster{LAN: a.pools.lan, Caller: a.caller, Views: a.views, TokenChanged: a.local.ServersChanged,
		Connected: func() bool { return a.pools.leaving.Load() || goal.Unmet() == "" },
		Rejoin: func(ctx context.Context, addresses []string) error {
			return a.pools.lanJoin.Supply(ctx, join.Enrollment, addresses)
		},
	}
	if a.server != nil {
		c.State = func() *state.Tx { return a.server.Raft.DB().ReadUnwatched() }
		c.Replayed = func() bool { return a.server.Raft.Decide(raftstore.UseToken) == raftstore.Serve }
	}
	var running sync.WaitGroup
	running.Go(func() { a.renewer.Run(a.ctx, c) })
	a.onStop(func() error { running.Wait(); return nil })
	if a.implied.awaitRestore {
		a.tasks.Go(a.restoreRebuild)
	}
}

// restoreRebuild restores the snapshot of lictor cluster create -from-snapshot.
func (a *enrolledSource) restoreRebuild() {
	backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
	for f := a.founding(); f != nil && a.server.AwaitingRestore() && a.pools.sleep(joinPoll); {
		if !a.IsLeader() || enrollment.ClusterOf(a.server.Raft.DB().ReadUnwatched()) == nil {
			continue
		}
		err := a.enrolled.ReadSnapshot(func(r io.Reader) error { return a.server.RestoreInitial(a.ctx, f.ManagementToken, r, io.Discard) })
		if err != nil && a.server.AwaitingRestore() {
			a.Log.Error("failed to restore the snapshot of the rebuild, retrying", "error", err)
			a.pools.sleep(backoff.Next())
		}
	}
}

// lanJoinAddresses returns retry_join, and the servers that enrollment knows.
func (e *env) lanJoinAddresses() []string {
	if e.enrolled == nil {
		return e.Cfg.Join.RetryJoin
	}
	return slices.Concat(e.enrolled.GossipAddresses(), e.Cfg.Join.RetryJoin)
}
