package troubleshoot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/httpapi"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/problem"
)

// leader diagnoses a missing leader or unhealthy servers.
func (d *diagnosis) leader(ctx context.Context, _ string) error {
	d.explained = []problem.Code{problem.NoLeader, problem.NoServers}
	self, err := d.self(ctx)
	if err != nil {
		return err
	}
	d.ok("the agent on node %s is reachable", self.Config.NodeName)
	if d.datacenter != "" {
		d.remoteLeader(ctx, self)
		return nil
	}
	defer d.noteLostDatacenters(ctx) // after this datacenter's own outage
	if self.Stats.Consul.Stalled == "true" {
		d.report(finding{"this server has stalled: it is not applying the Raft log, so it cannot tell whether the cluster has a leader",
			"Check its disk and its link to the leader. It resumes by itself, also after receiving a snapshot or applying a large write.\n" +
				"Query another server: lictor troubleshoot leader -http-addr=ADDRESS"})
		return nil
	}
	leader, queryErr := d.queryLeader(ctx, "")
	if leader != "" {
		if d.probeLeader(ctx, leader) {
			d.autopilot(ctx)
			d.autopilotState(ctx)
			return nil
		}
		if d.knownLeader(ctx) != "" {
			return nil
		}
		if now, err := d.self(ctx); err == nil { // the agent may have learned more during the probe
			self = now
		}
	}
	d.readProblems(ctx)
	members, err := d.client.Members(ctx)
	if err != nil {
		d.report(finding{fmt.Sprintf("no leader, and the members cannot be listed: %s", err), "Query a server: lictor troubleshoot leader -http-addr=ADDRESS"})
		return nil
	}
	servers := serversOf(members)
	anyAlive := slices.ContainsFunc(servers, func(m apiclient.Member) bool { return m.State() == "alive" })
	if anyAlive && !self.DebugConfig.ServerMode && failedToReachServers(queryErr) {
		d.cannotQuery(queryErr)
	} else if !d.noServers(self, servers) {
		d.noQuorum(self, servers)
	}
	return nil
}

// knownLeader returns the address of the last known leader, which may be down, or "".
func (d *diagnosis) knownLeader(ctx context.Context) string {
	leader, _ := d.queryLeader(ctx, "") // an error means that no leader is known
	return leader
}

// queryLeader asks any server for its leader. A datacenter other than "" overrides the -datacenter flag.
func (d *diagnosis) queryLeader(ctx context.Context, datacenter string) (leader string, err error) {
	query := url.Values{"stale": {""}}
	if datacenter != "" {
		query.Set("dc", datacenter)
	}
	return d.client.Leader(ctx, query)
}

// failedToReachServers reports whether a request failed without a server's response. Consul tells that only by its text.
func failedToReachServers(err error) bool {
	status, ok := errors.AsType[*apiclient.Status](err)
	return ok && status.Code >= http.StatusInternalServerError && !strings.Contains(status.Text, "No cluster leader")
}

// cannotQuery reports a client agent that cannot reach the servers of its datacenter.
func (d *diagnosis) cannotQuery(err error) {
	const elsewhere = "\nThe cluster may have a leader. To check, run lictor troubleshoot leader on a server."
	const text = "this agent cannot reach the servers of its datacenter"
	if p, ok := d.problem(problem.JoinFailed, problem.RPCFailed); ok {
		f := d.causedBy(text, p)
		d.report(finding{f.problem, f.fix + elsewhere})
	} else {
		d.report(finding{fmt.Sprintf("%s: %s", text, err), "Check this host's connection to their RPC port (default 8300), and its TLS settings." + elsewhere})
	}
}

// leaderProbeTimeout is longer than the default rpc_hold_timeout, so that the agent can say why the probe failed.
const leaderProbeTimeout = 15 * time.Second

// probeNode is the node that probeLeader reads. It does not exist, so ACLs hide nothing and the agent reports no hidden read.
const probeNode = "lictor-troubleshoot-probe"

// probeLeader verifies the last known leader with a consistent read, which needs a leader and a quorum. It prints the
// outcome and reports whether the read succeeded.
func (d *diagnosis) probeLeader(ctx context.Context, leader string) bool {
	probeCtx, cancel := context.WithTimeout(ctx, leaderProbeTimeout)
	defer cancel()
	var node json.RawMessage // this read needs no permission
	err := d.client.Get(probeCtx, "/v1/catalog/node/"+probeNode, url.Values{"consistent": {""}}, &node)
	var status *apiclient.Status
	switch {
	case err == nil:
		d.ok("the server at %s is the leader", cmp.Or(d.knownLeader(ctx), leader)) // the read may have waited for an election
	case errors.As(err, &status) && status.Code < http.StatusInternalServerError:
		d.report(finding{fmt.Sprintf("cannot verify that the server at %s is the leader: %s", leader, err),
			"Use a token that the servers accept, and omit -stale. They accept no recovery token, and no local token of another datacenter."})
	default:
		d.report(finding{fmt.Sprintf("no leader: the last known leader at %s does not serve a consistent read: %s", leader, err),
			"Check its process and its RPC port (default 8300). If a quorum of servers is running, they elect a new leader within seconds: run this command again."})
	}
	return err == nil
}

// remoteLeader diagnoses a remote datacenter, using only its servers' responses.
func (d *diagnosis) remoteLeader(ctx context.Context, self apiclient.Self) {
	leader, err := d.client.Leader(ctx, nil)
	if err != nil {
		d.readProblems(ctx)
	}
	if err != nil && !self.DebugConfig.ServerMode {
		if _, err := d.queryLeader(ctx, self.Config.Datacenter); failedToReachServers(err) {
			d.cannotQuery(err)
			return
		}
	}
	switch {
	case err != nil:
		d.report(finding{fmt.Sprintf("datacenter %s is unreachable: %s", d.datacenter, err), d.datacenterAdvice(ctx)})
	case leader == "":
		d.report(finding{fmt.Sprintf("datacenter %s has no leader", d.datacenter), "Query one of its servers: lictor troubleshoot leader -http-addr=ADDRESS"})
	case d.probeLeader(ctx, leader):
		d.autopilot(ctx)
		d.autopilotState(ctx)
	}
}

func serversOf(members []apiclient.Member) []apiclient.Member {
	var out []apiclient.Member
	for _, m := range members {
		if m.Tags["role"] == "consul" {
			out = append(out, m)
		}
	}
	return out
}

const enrolledJoinAdvice = "With enrollment, start the servers or, if they have moved, run on this host: sudo lictor cluster join ADDRESS"

// noServers reports unknown, failed or unbootstrapped servers, and returns whether it found a problem.
func (d *diagnosis) noServers(self apiclient.Self, servers []apiclient.Member) bool {
	alive, expect := 0, self.DebugConfig.BootstrapExpect
	var address string // of a live server
	for _, m := range servers {
		if m.State() == "alive" {
			alive, address = alive+1, cmp.Or(address, m.Address())
		}
		if n, err := strconv.Atoi(m.Tags["expect"]); err == nil && expect == 0 {
			expect = n
		}
	}
	// Only a server knows whether the cluster has bootstrapped. A client agent assumes so once enough servers have joined.
	bootstrapped := strings.HasPrefix(self.Stats.VoterStatus(), "voters:") || !self.DebugConfig.ServerMode && len(servers) >= expect
	switch {
	case len(servers) == 0:
		d.reportUnjoined(finding{"no leader: this agent has no known servers",
			"The agent has not joined a cluster. Set retry_join to the server addresses, or join now: lictor join ADDRESS\n" +
				enrolledJoinAdvice + "\n" +
				"The gossip port (default 8301) must be open between all agents for TCP and UDP."})
	case alive == 0:
		d.report(finding{fmt.Sprintf("no leader: none of the %d known servers is alive", len(servers)),
			"Start the servers, or check this node's network connection to them: " + formatMembers(servers)})
	case !bootstrapped && expect > 1 && alive < expect:
		advice := fmt.Sprintf("A new cluster bootstraps when %d servers have joined. Start the others with retry_join = [%q], or join them: lictor join %s",
			expect, address, address)
		if !self.DebugConfig.ServerMode { // a client agent that restarted during an outage does not know the failed servers
			advice += "\nAn existing cluster needs a quorum of its voters, which only a server knows: lictor troubleshoot leader -http-addr=ADDRESS"
		}
		d.report(finding{fmt.Sprintf("no leader: bootstrap_expect is %d, but only %d joined: %s", expect, alive, formatMembers(servers)), advice})
	case !bootstrapped && isSoleVoter(self) && alive == 1:
		d.report(finding{"no leader yet: this server is starting as the only voter of its cluster",
			"It elects itself within seconds: run this command again. If this lasts, check its disk and the log lines below."})
	case !bootstrapped && expect == 0 && self.DebugConfig.ServerMode && alive == 1:
		d.reportUnjoined(finding{"no leader: this server has not joined a cluster and is not configured to bootstrap one",
			"For a new cluster, set bootstrap_expect to the number of servers. For an existing cluster, set retry_join to a server address.\n" +
				enrolledJoinAdvice})
	default:
		return false
	}
	return true
}

// isSoleVoter reports whether a server without a leader needs no other server: it bootstraps alone, or its status lists no voters
// because it is the only one. Consul sends no such status, and neither does a server that has just become the leader.
func isSoleVoter(self apiclient.Self) bool {
	c := self.DebugConfig
	return c.ServerMode && (c.Bootstrap || c.BootstrapExpect == 1 || (self.Stats.Consul.NoLeader != nil && self.Stats.VoterStatus() == ""))
}

// reportUnjoined reports an agent that is alone. The error of a failed join replaces the guesses in f.
func (d *diagnosis) reportUnjoined(f finding) {
	if p, ok := d.problem(problem.JoinFailed); ok {
		f = d.causedBy(f.problem, p)
	}
	d.report(f)
}

// noQuorum reports unreachable voters.
func (d *diagnosis) noQuorum(self apiclient.Self, servers []apiclient.Member) {
	if text := self.Stats.VoterStatus(); text != "" {
		fix := "A quorum needs more than half of the voters. Start the unreachable servers, or restore access to their RPC port (default 8300).\n" +
			"If they are permanently lost, stop the remaining servers and see lictor operator raft recover -help"
		switch p, known := d.problem(problem.JoinFailed, problem.BootstrapFailed, problem.BootstrapWaiting); {
		case strings.HasPrefix(text, "no voters yet") && known:
			d.report(d.causedBy("no leader: "+text, p))
			return
		case strings.HasPrefix(text, "no voters yet"): // there is nothing to recover
			fix = "All servers need the same bootstrap_expect, and must reach each other's RPC port (default 8300)."
		case self.Stats.Consul.QuorumRunning == "true":
			fix = "Enough voters are running for a quorum. They elect a leader once they can reach each other's RPC port (default 8300)."
		}
		if failures := self.Stats.Consul.VoterErrors; failures != "" {
			fix = strings.ReplaceAll(failures, " | ", "\n") + "\n" + fix
		}
		d.report(finding{"no leader: " + text, fix})
		return
	}
	var down []apiclient.Member
	for _, m := range servers {
		if m.State() != "alive" {
			down = append(down, m)
		}
	}
	if len(down) == 0 {
		d.report(finding{"no leader: gossip lists all servers as alive, but none is known as the leader", "If this lasts more than a few seconds, query a server: lictor troubleshoot leader -http-addr=ADDRESS\n" +
			"Elections do not depend on clock sync, but the servers must reach each other's RPC port (default 8300): " + formatMembers(servers)})
		return
	}
	fix := "A quorum needs more than half of the servers. Start them or, if they are permanently lost, see lictor operator raft recover -help"
	if 2*len(down) < len(servers) {
		fix = "The others are a majority, and should elect a leader within seconds. If they do not, query one: lictor troubleshoot leader -http-addr=ADDRESS"
	}
	d.report(finding{fmt.Sprintf("no leader: %d of %d servers are not alive: %s", len(down), len(servers), formatMembers(down)), fix})
}

func formatMembers(members []apiclient.Member) string {
	var texts []string
	for _, m := range members {
		texts = append(texts, cli.Textf("%s at %s (%s)", m.Name, m.Address(), m.State()))
	}
	return strings.Join(texts, ", ")
}

// autopilot reports unhealthy servers in a cluster that has a leader.
func (d *diagnosis) autopilot(ctx context.Context) {
	health, err := d.client.AutopilotHealth(ctx)
	if err != nil {
		d.report(finding{fmt.Sprintf("cannot read the health of the servers: %s", err),
			"With ACLs, the token needs operator:read. Otherwise the leader may just have failed: run this command again."})
		return
	}
	voters := 0
	for _, s := range health.Servers {
		if s.Voter {
			voters++
		}
		if !s.Healthy {
			contact := fmt.Sprintf("last leader contact %s ago, last log index %d", s.LastContact, s.LastIndex)
			if s.LastContact == "0s" && s.LastIndex == 0 { // the API's values for a server that did not respond
				contact = "no contact with the leader"
			}
			name := "NAME (see lictor cluster status)" // a server has no name once gossip has reaped it
			if s.Name != "" {
				name = cli.ShellArgs(s.Name)
			}
			d.report(finding{fmt.Sprintf("server %s at %s is unhealthy: gossip status %s, %s", cmp.Or(s.Name, s.ID), s.Address, s.SerfStatus, contact),
				"Check its process, its disk latency and its link to the leader. " +
					"If it is permanently lost: lictor operator raft remove-peer -id=" + cli.ShellWord(s.ID) + "\n" +
					"With enrollment, use this instead, which also deletes its tokens: lictor cluster remove " + name})
		}
	}
	if health.Healthy {
		d.ok("healthy servers: %d, voters: %d", len(health.Servers), voters)
	}
	switch {
	case voters == 1:
		d.ok("single voter: the cluster cannot survive the loss of this server")
	case health.FailureTolerance == 0 && voters > 1:
		d.report(finding{fmt.Sprintf("failure tolerance is 0 with %d voters", voters), "Restore the unhealthy servers or add servers: three voters tolerate one failure, five tolerate two."})
	default:
		d.ok("failure tolerance is %d", health.FailureTolerance)
	}
}

// NewLeader implements "lictor troubleshoot leader".
func NewLeader(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return diagnose("", (*diagnosis).leader)(fs, c)
}

// autopilotState reports servers that are slow, unreachable or cannot sign, and the settings that must be the same on all servers, but differ.
func (d *diagnosis) autopilotState(ctx context.Context) {
	var state httpapi.AutopilotState
	if d.client.Get(ctx, "/v1/operator/autopilot/state", nil, &state) != nil {
		return // autopilot has reported the cause
	}
	for _, id := range slices.Sorted(maps.Keys(state.Servers)) {
		switch s := state.Servers[id]; {
		case s.NodeStatus != "alive": // already reported as unhealthy
		case s.Degraded == "disk":
			d.report(finding{fmt.Sprintf("server %s at %s has a slow or failing disk", s.Name, s.Address),
				"Its Raft log writes fail or take over a second. Check the disk's latency and free space."})
		case s.Degraded != "":
			d.report(finding{fmt.Sprintf("server %s at %s is slow or unreachable", s.Name, s.Address),
				"It does not respond in time on new connections to its RPC port. Check firewalls, packet loss, the MTU, bandwidth and its CPU load."})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(state.SigningErrors)) {
		d.advise(finding{fmt.Sprintf("server %s cannot sign mesh certificates: %s", name, state.SigningErrors[name]),
			"Correct the cause before issued certificates expire, in Vault or with lictor connect ca set-config. Each server checks again within a minute."})
	}
	for _, difference := range state.DifferingSettings {
		d.report(finding{fmt.Sprintf("servers disagree on %s: %s", difference.Setting, difference), disagreementAdvice(difference.Setting)})
	}
}

// disagreementAdvice says what is at stake while the servers disagree on a setting.
func disagreementAdvice(setting string) string {
	const remedy = "Use the same value on all servers. "
	if setting == "acl.enabled" || setting == "acl.default_policy" {
		return remedy + `A server with acl.enabled = false or acl.default_policy = "allow" serves the cluster's data without a token.`
	}
	return remedy + "Until then, behavior depends on which server leads or receives a request."
}
