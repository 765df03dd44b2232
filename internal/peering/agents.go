package peering

import (
	"slices"
	"strings"

	"lictor/catalog"
)

// Agents says for each agent, by its lower-case name, whether its release can serve proxies that peers call. The sidecar of an older
// one would ignore a peer's deny, and its mesh gateway has no routes for peers.
type Agents map[string]bool

// Accept reports whether an instance in the result of a connect query can get a peer's traffic. On a node without an agent, the servers
// configure the proxy.
func (a Agents) Accept(e *catalog.Entry, http bool) bool {
	s := e.Service
	isEnvoy := s.Kind == catalog.ConnectProxy && s.Meta[catalog.BuiltinProxyMeta] == "" && s.Proxy.Config["envoy_public_listener_json"] == nil
	if !isEnvoy && (s.Kind != catalog.TerminatingGateway || !http) {
		return false
	}
	if current, known := a[strings.ToLower(e.Node.Node)]; known {
		return current
	}
	return !slices.ContainsFunc(e.Checks, func(c *catalog.Check) bool { return c.CheckID == catalog.SerfHealth })
}

// TooOld reports whether a node has an agent that is known not to serve peers.
func (a Agents) TooOld(node string) bool {
	current, known := a[strings.ToLower(node)]
	return known && !current
}
