package troubleshoot

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
	"lictor/internal/federationstate"
	"lictor/internal/wanroute"
)

const tokenAdvice = "The leader's acl.tokens.replication must exist, and needs acl:write, operator:write, and read on all services and intentions.\n" +
	"Create it in the primary datacenter, and set it on each server: lictor acl set-agent-token replication TOKEN"

// NewFederation implements "lictor troubleshoot federation".
func NewFederation(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return diagnose("", (*diagnosis).federation)(fs, c)
}

// federation names the step at which a server's federation through mesh gateways fails.
func (d *diagnosis) federation(ctx context.Context, _ string) error {
	if d.datacenter == "" { // gatewayStatus refuses any other
		d.readProblems(ctx)
	}
	s, err := d.gatewayStatus(ctx)
	if err != nil || !d.gatewaysInEffect(s) {
		return err
	}
	probes := d.probeDatacenters(ctx, s)
	if s, err = d.gatewayStatus(ctx); err != nil { // it now has the probes' attempts
		return err
	}
	d.readProblems(ctx)
	for _, dc := range s.Datacenters {
		if err := probes[dc.Datacenter]; err != nil {
			d.unreachableDatacenter(s, dc, err)
		} else {
			d.reachableDatacenter(dc)
		}
	}
	joined := s.Datacenter == s.PrimaryDatacenter || (probes[s.PrimaryDatacenter] == nil && d.replicationToken(ctx, s))
	if joined || len(s.LocalGateways) > 0 { // with ACLs, a gateway cannot register before the join
		d.localGateways(ctx, s)
	}
	return nil
}

func (d *diagnosis) gatewayStatus(ctx context.Context) (s wanroute.Status, _ error) {
	if d.datacenter != "" {
		return s, cli.Failf("-datacenter is not supported: name a server of that datacenter with -http-addr")
	}
	err := d.client.Get(ctx, "/v1/operator/gateway-federation", nil, &s)
	if status, ok := errors.AsType[*apiclient.Status](err); ok && (status.Code == http.StatusForbidden || status.Code >= http.StatusInternalServerError) {
		return s, cli.Failf("Error querying the server: %w\nThe command needs operator:read, but a new secondary datacenter cannot resolve tokens before it has joined.\n"+
			"Pass the server's recovery token with -token. It is acl.tokens.agent_recovery: if the server has none, set one and restart it.\n"+logAdvice, err)
	}
	if err != nil {
		return s, cli.Failf("Error querying the server: %w", err)
	}
	return s, nil
}

func (d *diagnosis) gatewaysInEffect(s wanroute.Status) bool {
	switch {
	case !s.Configured:
		d.note("server %s does not set %s, so it neither uses nor accepts connections through mesh gateways", s.Node, config.GatewayFederationKey)
	case !s.Usable:
		d.report(finding{fmt.Sprintf("%s is set on server %s, but other settings prevent it", config.GatewayFederationKey, s.Node),
			"Its log at startup and lictor validate name the setting, such as retry_join_wan, a missing certificate or enrollment."})
	case !s.InEffect:
		d.report(finding{fmt.Sprintf("%s is set on server %s, but is not in effect in datacenter %s", config.GatewayFederationKey, s.Node, s.Datacenter),
			"A new datacenter needs only a leader: lictor troubleshoot leader\n" +
				"In an existing one, this command turns it on: lictor operator gateway-federation enable"})
	default:
		d.ok("federation through mesh gateways is in effect on server %s in %s", s.Node, s.Datacenter)
	}
	return s.InEffect
}

// probeDatacenters sends a request to each datacenter, and returns the errors of those that did not respond.
func (d *diagnosis) probeDatacenters(ctx context.Context, s wanroute.Status) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, leaderProbeTimeout)
	defer cancel()
	errs := make([]error, len(s.Datacenters))
	var all sync.WaitGroup
	for i, dc := range s.Datacenters {
		all.Go(func() {
			_, errs[i] = d.queryLeader(ctx, dc.Datacenter)
		})
	}
	all.Wait()
	failed := map[string]error{}
	for i, err := range errs {
		if status, ok := errors.AsType[*apiclient.Status](err); !ok || status.Code != http.StatusForbidden { // it may not know the token
			failed[s.Datacenters[i].Datacenter] = err
		}
	}
	return failed
}

func (d *diagnosis) reachableDatacenter(dc wanroute.DatacenterStatus) {
	if dc.Route != "" && dc.Route != wanroute.Direct {
		d.ok("%s responds through mesh gateways", dc.Datacenter)
		return
	}
	d.note("%s responds at its servers' own addresses, not through mesh gateways", dc.Datacenter)
	for _, f := range routeFindings(dc) {
		d.note("%s", f.problem)
	}
}

func (d *diagnosis) unreachableDatacenter(s wanroute.Status, dc wanroute.DatacenterStatus, probe error) {
	isPrimary := dc.Datacenter == s.PrimaryDatacenter
	cause := probe.Error()
	if isPrimary {
		cause = cmp.Or(strings.Join(strings.Fields(s.JoinError), " "), cause) // it has several lines
	}
	findings := routeFindings(dc)
	if isPrimary && s.JoinRefused { // the primary was reached, so the failed attempts were those to its former servers
		findings = nil
	}
	for _, f := range findings {
		d.report(f)
	}
	switch {
	case len(dc.Gateways) == 0 && isPrimary && len(s.PrimaryGateways) == 0:
		d.report(finding{fmt.Sprintf("remote gateway: none of %s is known: %s", dc.Datacenter, cause), "Set primary_gateways to their WAN addresses, and restart."})
	case len(dc.Gateways) == 0 && !isPrimary:
		d.report(finding{fmt.Sprintf("remote gateway: %s has reported none that exposes its servers: %s", dc.Datacenter, cause),
			"Run this command on one of its servers."})
	case dc.AliveServers == 0 && len(findings) == 0 && (!isPrimary || s.JoinRefused):
		d.report(finding{fmt.Sprintf("WAN gossip lists no live server of %s: %s", dc.Datacenter, cause),
			"If a datacenter was rebuilt, restore its snapshot first. Then join a running server by its name and its own address:\n" +
				"lictor join -wan " + cli.ShellWord("NODE."+dc.Datacenter+"/ADDRESS")})
	case slices.ContainsFunc(dc.Attempts, func(a wanroute.Attempt) bool { return a.Error == "" }) && len(findings) == 0:
		// With TLS 1.3, a server refuses the client's certificate only after the client has finished its handshake.
		d.report(finding{fmt.Sprintf("a server of %s was reached, but the connection then failed: %s", dc.Datacenter, cause),
			"If the error names TLS or a certificate, this server's certificate has the wrong name or CA. Create one:\n" + certificateCommand(s.Datacenter) +
				"\nOtherwise, check that both datacenters have the same gossip key, and read that server's log."})
	case len(findings) == 0:
		d.report(finding{fmt.Sprintf("%s does not respond: %s", dc.Datacenter, cause), "No attempt through a gateway has finished yet. Repeat this command."})
	}
}

func certificateCommand(datacenter string) string {
	return "lictor tls cert create -server -dc=" + cli.ShellWord(datacenter) + " -node=NODE"
}

// routeFindings explains the last attempt through each gateway, if it failed.
func routeFindings(dc wanroute.DatacenterStatus) (findings []finding) {
	for _, a := range dc.Attempts {
		var f finding
		switch {
		case a.Error == "" || a.Kind == wanroute.Direct: // a server's own address is not expected to work
			continue
		case a.FailedStep == wanroute.StepLocalGateway:
			f = finding{"local gateway: cannot connect to " + a.Address, "Check that its Envoy runs, and that the servers can reach its -address."}
		case a.FailedStep == wanroute.StepCertificateName:
			f = finding{fmt.Sprintf("certificate name: the server behind %s is not certified for %s", a.Address, dc.Datacenter),
				"Check that this gateway belongs to that datacenter. If so, replace its servers' certificates:\n" + certificateCommand(dc.Datacenter)}
		case a.FailedStep == wanroute.StepTLS:
			f = finding{fmt.Sprintf("certificate: the TLS handshake with %s through %s failed", dc.Datacenter, a.Address),
				"The servers of all datacenters need unexpired server certificates from the same CA."}
		case !a.Connected:
			f = finding{fmt.Sprintf("remote gateway: cannot connect to %s of %s", a.Address, dc.Datacenter),
				"Check that its Envoy runs, the firewalls, and that its -wan-address and primary_gateways are correct."}
		default:
			f = finding{fmt.Sprintf("remote gateway: the connection through %s %s did not reach a server of %s", a.Kind, a.Address, dc.Datacenter),
				fmt.Sprintf("Run this command in %s. Its gateway needs -expose-servers, and must be reachable from the local gateway.", dc.Datacenter)}
		}
		f.problem += fmt.Sprintf(" (%s): %s", a.Time.UTC().Format(time.RFC3339), a.Error)
		findings = append(findings, f)
	}
	return findings
}

// A federationState is an element of /v1/internal/federation-states.
type federationState struct {
	Datacenter   string
	MeshGateways []apiclient.ServiceEntry
}

// ownState returns a datacenter's state as the datacenter named by from has stored it, or nil if that has none.
func (d *diagnosis) ownState(ctx context.Context, datacenter, from string) (*federationState, error) {
	var states []*federationState
	err := d.client.Get(ctx, "/v1/internal/federation-states", url.Values{"dc": {from}, "stale": {""}}, &states)
	if i := slices.IndexFunc(states, func(s *federationState) bool { return s.Datacenter == datacenter }); i >= 0 {
		return states[i], nil
	}
	return nil, err
}

// replicationToken checks what a secondary datacenter does with its replication token. It returns false after a finding.
func (d *diagnosis) replicationToken(ctx context.Context, s wanroute.Status) bool {
	var r aclstore.Replication
	err := d.client.Get(ctx, "/v1/acl/replication", nil, &r)
	switch {
	case err != nil:
		d.report(finding{fmt.Sprintf("cannot read the status of ACL replication: %s", err), "Check for a leader: lictor troubleshoot leader"})
		return false
	case r.Enabled && (r.LastSuccess.IsZero() || r.LastError.After(r.LastSuccess)):
		d.report(finding{"token: ACL replication fails: " + cmp.Or(r.LastErrorMessage, "it has not run yet"),
			"If the primary has only just become reachable, repeat this command.\n" + tokenAdvice})
		return false
	}
	state, err := d.ownState(ctx, s.Datacenter, s.PrimaryDatacenter)
	switch {
	case err != nil:
		d.note("cannot check that %s has stored this datacenter's gateways, which takes a global token with operator:read: %s", s.PrimaryDatacenter, err)
	case state == nil:
		d.report(finding{fmt.Sprintf("token: %s has not stored this datacenter's gateways", s.PrimaryDatacenter),
			"Run this command there. If the feature is in effect, the token is at fault.\n" + tokenAdvice})
		return false
	default:
		d.ok("%s accepts this datacenter's replication and reports", s.PrimaryDatacenter)
	}
	return true
}

// localGateways checks the way into this datacenter.
func (d *diagnosis) localGateways(ctx context.Context, s wanroute.Status) {
	if len(s.LocalGateways) == 0 {
		d.report(finding{fmt.Sprintf("local gateway: none in %s exposes the servers, so other datacenters cannot reach them through one", s.Datacenter),
			"Start one: lictor connect envoy -gateway=mesh -register -expose-servers"})
		return
	}
	state, _ := d.ownState(ctx, s.Datacenter, s.Datacenter) // the recovery token cannot read it
	if state == nil {
		d.note("cannot read the health of the local gateways at %q", s.LocalGateways)
		return
	}
	for _, g := range state.MeshGateways {
		critical := slices.ContainsFunc(g.Checks, func(c apiclient.Check) bool { return c.Status == "critical" })
		if g.Service.Meta[federationstate.ExposeMeta] == "1" && !critical {
			d.ok("a healthy local gateway exposes the servers")
			return
		}
	}
	d.report(finding{fmt.Sprintf("local gateway: all that expose the servers are critical: %q", s.LocalGateways),
		"Check that Envoy runs there, and read its log. To see the checks: lictor troubleshoot service GATEWAY"})
}
