package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"lictor/agent/datadir"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

// discardLictorData is the advice for starting over. Emptying an adopted directory would destroy Consul's data.
const discardLictorData = "delete Lictor's data (in Consul's data directory, only the subdirectory " + datadir.Subdir + ")"

// probeTargets returns the status of each Lictor server, and rejects servers that must not receive the snapshot.
func probeTargets(ctx context.Context, c *cutover) ([]*serverStatus, error) {
	var targets []*serverStatus
	for _, api := range c.to {
		status, err := api.status(ctx)
		switch {
		case apiclient.IsServerError(err):
			return nil, fmt.Errorf("%w; the servers must have joined each other and know your token: "+
				"if they have a leader, set it as acl.tokens.initial_management", err)
		case err != nil:
			return nil, err
		case status.Stats.Consul.AwaitingRestore == "":
			err = fmt.Errorf("%s is not a Lictor server with await_restore", api.address)
		case status.isRestored() && !c.journal.RestoreSent:
			err = fmt.Errorf("%s already holds a restored snapshot or other data: to discard it, stop the Lictor servers and %s", api.address, discardLictorData)
		case sharedSettingsOf(status) != c.journal.Settings:
			err = fmt.Errorf("%s has the settings %+v, but Consul has %+v", api.address, sharedSettingsOf(status), c.journal.Settings)
		case len(c.journal.WANPeers) > 0 && status.primary() != c.journal.Primary:
			err = fmt.Errorf("%s has primary_datacenter %q, but Consul has %q", api.address, status.primary(), c.journal.Primary)
		case len(c.journal.WANPeers) > 0 && status.Stats.WAN == nil:
			err = fmt.Errorf("%s has no WAN gossip, but the datacenter is federated: enable ports.serf_wan", api.address)
		case len(c.journal.WANPeers) > 0 && c.journal.WANGateways && !status.DebugConfig.WANGateways:
			err = fmt.Errorf("%s lacks connect.enable_mesh_gateway_wan_federation, which Consul has: "+
				"stop the Lictor servers, %s, and start them with that key", api.address, discardLictorData)
		default:
			err = cmp.Or(checkIdentity(c, status), checkTargetKeys(c, status))
		}
		if err != nil {
			return nil, permanentError{err}
		}
		targets = append(targets, status)
	}
	return targets, nil
}

// checkIdentity requires a Lictor server to be either a new node or exactly an old one. Gossip rejects a known name at another
// address, and another node ID invalidates the node's sessions.
func checkIdentity(c *cutover, target *serverStatus) error {
	for _, s := range c.journal.Servers {
		sameName, sameID := strings.EqualFold(s.Name, target.Config.NodeName), s.ID == target.Config.NodeID
		if c.inPlace && sameName != sameID {
			return fmt.Errorf("the Lictor server that replaces %s needs Consul's data directory, or an empty one and -node=%s -node-id=%s", s.Name, s.Name, s.ID)
		}
		if !c.inPlace && (sameName || sameID) {
			return fmt.Errorf("a Lictor server has the name or node ID of Consul server %s: change it, or use -in-place", s.Name)
		}
	}
	return nil
}

// targetLeader returns the leader of the Lictor servers.
func targetLeader(c *cutover, targets []*serverStatus) (*serverAPI, error) {
	i := slices.IndexFunc(targets, (*serverStatus).isLeader)
	if i < 0 || slices.ContainsFunc(targets[i+1:], (*serverStatus).isLeader) {
		return nil, errors.New("they do not have exactly one leader; check bootstrap_expect and retry_join")
	}
	return c.to[i], nil
}

// checkTargets waits until Lictor servers on new hosts are ready, before any Consul server is stopped.
func checkTargets(ctx context.Context, c *cutover) error {
	if c.inPlace {
		if len(c.to) != len(c.from) {
			return errors.New("with -in-place, -to needs one address for each address of -from, in the same order")
		}
		return nil
	}
	c.progress("Checking the Lictor servers")
	return c.wait(ctx, "the Lictor servers", func() error {
		targets, err := probeTargets(ctx, c)
		if err == nil {
			c.keepSnapshot = slices.ContainsFunc(targets, (*serverStatus).isRestored)
			_, err = targetLeader(c, targets)
		}
		return err
	})
}

// restoreTargets restores the final snapshot unless that has happened, and waits until every Lictor server has it.
func restoreTargets(ctx context.Context, c *cutover) error {
	var done bool
	pause := retry.Backoff{Min: 100 * time.Millisecond, Max: 5 * time.Second} // each attempt uploads and converts the whole snapshot
	restore := func() error {
		targets, err := probeTargets(ctx, c)
		if err != nil {
			return err
		}
		waiting := slices.IndexFunc(targets, func(s *serverStatus) bool { return !s.isRestored() })
		if done = waiting < 0; done {
			return nil
		}
		formErr := formCluster(ctx, c, targets) // it matters only if the servers do not find each other by themselves
		leader, err := targetLeader(c, targets)
		if err != nil {
			return cmp.Or(formErr, err)
		}
		if targets[slices.Index(c.to, leader)].isRestored() {
			return cmp.Or(formErr, fmt.Errorf("the snapshot has not been replicated to %s", c.to[waiting].address))
		}
		if err = sendFinalSnapshot(ctx, c, leader); err != nil && !errors.As(err, new(permanentError)) {
			_ = pause.Sleep(ctx) // wait reports an interrupt
		}
		return err
	}
	for !done {
		if err := c.wait(ctx, "the Lictor servers", restore); err != nil {
			return err
		}
	}
	c.progress("All Lictor servers have the snapshot")
	return nil
}

// sendFinalSnapshot is safe to repeat: the leader accepts only one initial restore. So only a rejection of the request itself is
// permanent. A server error can end by itself, as after a membership change or an election.
func sendFinalSnapshot(ctx context.Context, c *cutover, leader *serverAPI) error {
	file, err := os.Open(c.journal.path(finalSnapshot))
	if err != nil {
		return permanentError{err}
	}
	defer file.Close()
	if !c.journal.RestoreSent {
		c.progress("Restoring the snapshot at index %d", c.journal.SnapshotIndex)
	}
	c.journal.RestoreSent = true
	if err := c.journal.save(); err != nil {
		return permanentError{err}
	}
	res, err := leader.Do(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/snapshot", Query: url.Values{"initial": {""}}, Body: file})
	if err != nil {
		err = fmt.Errorf("restore the snapshot on %s: %w", leader.address, err)
		status := new(apiclient.Status)
		if errors.As(err, &status) && status.Code/100 == 4 && status.Code != http.StatusConflict && status.Code != http.StatusTooManyRequests {
			return permanentError{err}
		}
		return err
	}
	defer res.Body.Close()
	return cli.PrintImport(c.console, res.Body)
}

// joinWAN joins the other datacenters. It precedes joinClients, because a secondary may need the primary to resolve tokens.
func joinWAN(ctx context.Context, c *cutover) error {
	if c.journal.WANGateways { // see awaitGatewayFederation
		return nil
	}
	return joinEach(ctx, c, "the other datacenters", c.journal.WANPeers, url.Values{"wan": {"1"}})
}

// awaitGatewayFederation waits until each server lists a live server of another datacenter. It follows joinClients, because the
// mesh gateways learn of the new servers from their agents. A secondary joins by itself, but a primary dials nobody, so its servers
// are joined by name. The member list decides, because the datacenters can also reconnect while those joins fail.
func awaitGatewayFederation(ctx context.Context, c *cutover) error {
	j, next := &c.journal, 0
	if !j.WANGateways || len(j.WANPeers) == 0 {
		return nil
	}
	// Without a name, as in a journal of 0.10.0, a join would dial a private address, which can belong to another host here.
	joins := j.Primary == j.Settings.Datacenter && strings.Contains(j.WANPeers[0], "/")
	c.progress("Lictor is serving requests. Waiting for the other datacenters")
	for _, api := range c.to {
		err := c.wait(ctx, "the servers to join through the mesh gateways", func() error {
			var joinErr error
			if joins {
				joinErr = api.join(ctx, j.WANPeers[next%len(j.WANPeers)], url.Values{"wan": {"1"}}, joinTimeout)
			}
			members, err := api.wanMembers(ctx)
			if err != nil || slices.ContainsFunc(members, c.isWANPeer) {
				return err
			}
			next++
			return cmp.Or(joinErr, fmt.Errorf("%s lists no live server of another datacenter: read its log, "+
				"or run \"lictor join -wan NODE.DC/ADDRESS\" there with such a server", api.address))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func joinClients(ctx context.Context, c *cutover) error {
	return joinEach(ctx, c, "the clients", c.journal.Clients, nil)
}

// joinTimeout exceeds the TCP timeouts of both gossip pools. A server runs one join at a time and cannot cancel one, so giving up
// on a frozen member sooner would only make the attempts at the next members time out too.
const joinTimeout = 45 * time.Second

// joinEach joins each Lictor server to one member of a gossip pool. Gossip tells the other members.
func joinEach(ctx context.Context, c *cutover, what string, members []string, query url.Values) error {
	if len(members) == 0 {
		return nil
	}
	c.progress("Joining %s", what)
	next := 0
	for _, api := range c.to {
		err := c.wait(ctx, what+" to accept the join (check the gossip key and firewalls)", func() error {
			err := api.join(ctx, members[next%len(members)], query, joinTimeout)
			if err != nil {
				next++
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
