package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// planCutover checks the Consul servers, records the cluster's members and saves a backup. It changes nothing in the cluster.
func planCutover(ctx context.Context, c *cutover) error {
	j := &c.journal
	if j.begun() {
		c.progress("Resuming the cutover recorded in %s", j.dir)
		return nil
	}
	c.progress("Checking the Consul servers")
	*j = journal{dir: j.dir}
	var bootstrapping []string
	for _, api := range c.from {
		status, err := api.status(ctx)
		switch {
		case err != nil:
			return fmt.Errorf("every Consul server must be reachable with a management token: %w", err)
		case status.IsLictor() || !status.Config.Server:
			return fmt.Errorf("%s is not a Consul server", api.address)
		case status.DebugConfig.LeaveOnTerm && len(c.from) > 1:
			c.console.Warnf("Warning: %s has leave_on_terminate set. Stop it with SIGKILL, or the leader keeps its quorum.\n", status.Config.NodeName)
		}
		if status.DebugConfig.Bootstrap {
			bootstrapping = append(bootstrapping, status.Config.NodeName)
		}
		j.Settings, j.Primary = sharedSettingsOf(status), status.primary()
		j.WANGateways = j.WANGateways || status.DebugConfig.WANGateways
		j.Servers = append(j.Servers, &oldServer{Name: status.Config.NodeName, IP: status.Member.Addr, ID: status.Config.NodeID, HTTP: api.address, api: api})
	}
	if err := checkRaftPeers(ctx, c); err != nil {
		return err
	}
	if c.inPlace && len(bootstrapping) > 1 && !c.skipBootstrapCheck {
		return fmt.Errorf("%s: %s. %s", severalBootstrap, cli.QuoteNames(bootstrapping), severalBootstrapRemedy)
	}
	members, err := shortRequest(ctx, c.from[0], c.from[0].Members)
	if err != nil {
		return err
	}
	for _, m := range members {
		if !m.IsServer() && m.State() == "alive" {
			j.Clients = append(j.Clients, m.Address())
		}
	}
	if err := findWANPeers(ctx, c); err != nil {
		return err
	}
	if err := recordKeyrings(ctx, c); err != nil {
		return err
	}
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
		return err
	}
	if _, err := c.from[0].saveSnapshot(ctx, j.path(backupSnapshot)); err != nil {
		return fmt.Errorf("save a backup from %s: %w", c.from[0].address, err)
	}
	c.progress("Found %d servers and %d clients; saved a backup to %s", len(j.Servers), len(j.Clients), j.path(backupSnapshot))
	return nil
}

// snapshotEachServer has each running Consul server write a Raft snapshot to its data directory. A Lictor server that adopts the
// directory finds the cutover's token there: see datadir.ReadManagementTokens.
func snapshotEachServer(ctx context.Context, c *cutover) error {
	if !c.inPlace || !c.journal.Settings.ACLs {
		return nil
	}
	for _, api := range c.from {
		status, err := api.status(ctx)
		if err == nil && !status.IsLictor() {
			err = downloadSnapshot(ctx, api.Client, url.Values{"stale": {""}}, func(archive io.Reader) error {
				_, _ = io.Copy(io.Discard, archive) // the server has stored the snapshot, even if the transfer fails
				return nil
			})
		}
		if err != nil && !c.journal.begun() {
			return fmt.Errorf("take a snapshot on %s: %w", api.address, err)
		}
	}
	return nil
}

// findWANPeers records the live servers of the other datacenters.
func findWANPeers(ctx context.Context, c *cutover) error {
	members, err := c.from[0].wanMembers(ctx)
	if err != nil {
		return err
	}
	for _, m := range members {
		if c.isWANPeer(m) && c.journal.WANGateways { // gateways route by name
			c.journal.WANPeers = append(c.journal.WANPeers, m.Name+"/"+m.Address())
		} else if c.isWANPeer(m) {
			c.journal.WANPeers = append(c.journal.WANPeers, m.Address())
		}
	}
	return nil
}

func (c *cutover) isWANPeer(m apiclient.Member) bool {
	return m.IsServer() && m.State() == "alive" && m.Tags["dc"] != c.journal.Settings.Datacenter
}

func sharedSettingsOf(s *serverStatus) sharedSettings {
	return sharedSettings{s.Config.Datacenter, s.Stats.Consul.ACL == "enabled", s.Stats.LAN.Encrypted == "true"}
}

// checkRaftPeers requires that -from names exactly the Raft peers. The fence must observe all of them.
func checkRaftPeers(ctx context.Context, c *cutover) error {
	raft, err := shortRequest(ctx, c.from[0], c.from[0].RaftConfiguration)
	if err != nil {
		return err
	}
	voters := 0
	for _, peer := range raft.Servers {
		if !slices.ContainsFunc(c.journal.Servers, func(s *oldServer) bool { return s.ID == peer.ID }) {
			return fmt.Errorf("-from lacks Raft peer %s: add it, or remove it with \"consul operator raft remove-peer\" if it is dead", peer.Node)
		}
		if peer.Voter {
			voters++
		}
	}
	if len(raft.Servers) != len(c.from) {
		return fmt.Errorf("-from has %d addresses, but the cluster has %d Raft peers", len(c.from), len(raft.Servers))
	}
	if voters == 1 && !c.writesStopped {
		return errors.New("a single voter cannot be fenced: add a second Consul server, or block all writes and pass -writes-stopped")
	}
	return nil
}
