package catalog

import (
	"cmp"
	"reflect"

	"lictor/internal/state"
)

const externalNodeKey = "external-node"

// IsExternal reports whether the node has consul-esm's marker for a node without an agent.
func (n *Node) IsExternal() bool { return n.Meta[externalNodeKey] == "true" }

// CheckDefinition returns the definition that runs the check. It has no ID, name or status.
func (t *CheckTarget) CheckDefinition() *CheckDefinition { return new(t.definition()) }

// definition is separate so that CheckDefinition is inlined, and its result can stay on the stack.
func (t *CheckTarget) definition() CheckDefinition {
	useTLS := t.H2PingUseTLS
	return CheckDefinition{
		HTTP: t.HTTP, Header: t.Header, Method: t.Method, Body: t.Body, DisableRedirects: t.DisableRedirects,
		TCP: t.TCP, TCPUseTLS: t.TCPUseTLS, UDP: t.UDP, GRPC: t.GRPC, GRPCUseTLS: t.GRPCUseTLS, H2PING: t.H2PING, H2PingUseTLS: &useTLS,
		ScriptArgs: t.ScriptArgs, DockerContainerID: t.DockerContainerID, Shell: t.Shell, OSService: t.OSService,
		AliasNode: t.AliasNode, AliasService: t.AliasService, TTL: t.TTL, TLSServerName: t.TLSServerName, TLSSkipVerify: t.TLSSkipVerify,
		Interval: t.Interval, Timeout: t.Timeout, DeregisterCriticalServiceAfter: t.DeregisterCriticalServiceAfter,
		SuccessBeforePassing: t.SuccessBeforePassing, FailuresBeforeWarning: t.FailuresBeforeWarning, FailuresBeforeCritical: t.FailuresBeforeCritical,
	}
}

// Target returns the part of the definition that says what to check and when.
func (d *CheckDefinition) Target() CheckTarget {
	return CheckTarget{
		HTTP: d.HTTP, Header: d.Header, Method: d.Method, Body: d.Body, DisableRedirects: d.DisableRedirects,
		TCP: d.TCP, TCPUseTLS: d.TCPUseTLS, UDP: d.UDP, GRPC: d.GRPC, GRPCUseTLS: d.GRPCUseTLS,
		H2PING: d.H2PING, H2PingUseTLS: d.H2PING != "" && (d.H2PingUseTLS == nil || *d.H2PingUseTLS),
		ScriptArgs: d.ScriptArgs, DockerContainerID: d.DockerContainerID, Shell: d.Shell, OSService: d.OSService,
		AliasNode: d.AliasNode, AliasService: d.AliasService, TTL: d.TTL, TLSServerName: d.TLSServerName, TLSSkipVerify: d.TLSSkipVerify,
		Interval: d.Interval, Timeout: d.Timeout, DeregisterCriticalServiceAfter: d.DeregisterCriticalServiceAfter,
		SuccessBeforePassing: d.SuccessBeforePassing, FailuresBeforeWarning: d.FailuresBeforeWarning, FailuresBeforeCritical: d.FailuresBeforeCritical,
	}
}

// IsNetworkCheck reports whether the check only opens connections, so that any host can run it.
func (t *CheckTarget) IsNetworkCheck() bool {
	switch t.CheckDefinition().Type() {
	case TypeHTTP, TypeTCP, TypeUDP, TypeGRPC, TypeH2PING:
		return true
	}
	return false
}

// HasThresholds reports whether a status threshold is set.
func (t *CheckTarget) HasThresholds() bool {
	return t.SuccessBeforePassing != 0 || t.FailuresBeforeWarning != 0 || t.FailuresBeforeCritical != 0
}

// DropThresholds clears the status thresholds.
func (t *CheckTarget) DropThresholds() {
	t.SuccessBeforePassing, t.FailuresBeforeWarning, t.FailuresBeforeCritical = 0, 0, 0
}

// keepExternalStatus gives each check that has no status the current one, if the servers run it and its definition is unchanged.
// Otherwise registering a healthy external service again would make it critical until its next check.
func (s *Service) keepExternalStatus(r *Register) {
	tx := s.Log.DB().ReadUnwatched()
	if !s.runsChecksOf(tx, r.Node) {
		return
	}
	for _, c := range append([]*Check{r.Check}, r.Checks...) {
		if c == nil || c.Status != "" || !c.Definition.IsNetworkCheck() {
			continue
		}
		if old := FindCheck(tx, r.Node, cmp.Or(c.CheckID, c.Name)); old != nil && reflect.DeepEqual(old.Definition, c.Definition) {
			c.Status, c.Output = old.Status, old.Output
		}
	}
}

// runsChecksOf reports whether the servers run the network checks of a node.
func (s *Service) runsChecksOf(tx *state.Tx, node string) bool {
	n := FindNode(tx, node)
	return n != nil && n.IsExternal() && s.runsExternalChecks()
}

func (s *Service) runsExternalChecks() bool {
	return s.RunsExternalChecks != nil && s.RunsExternalChecks()
}
