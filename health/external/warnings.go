package external

import (
	"fmt"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/state"
)

// esmNodeCheck is the ID of the check in which consul-esm reports its ping of a node.
const esmNodeCheck = "externalNodeHealth"

// maxExamples limits the nodes or checks that a warning names.
const maxExamples = 5

// Warnings about targets that nothing checks.
const (
	warnNoServer = "no server runs external checks, so they keep their last status: enable external_checks on the servers, or repair those that have it"
	warnRefused  = "the targets of some checks are in no server's external_checks.allowed_cidrs, so the checks become critical: " +
		"add their networks, or repair the server that has them"
	warnProbeOnly = "nothing checks some external nodes, because the servers do not ping nodes for external-probe as consul-esm does: " +
		"register a TCP or HTTP check on each"
	warnLeftover = "consul-esm is not registered, so its " + esmNodeCheck + " checks keep their last status, and a critical one keeps " +
		"its node's services out of discovery: deregister them"
)

// A finding counts the checks or nodes to which a warning applies.
type finding struct {
	warning  string
	count    int
	examples []string
}

// String returns the warning with its count and examples.
func (f finding) String() string {
	if len(f.examples) == 0 {
		return fmt.Sprintf("%s (%d affected)", f.warning, f.count)
	}
	return fmt.Sprintf("%s (%d affected, including %s)", f.warning, f.count, strings.Join(f.examples, ", "))
}

// A survey describes how well the servers cover the checks.
type survey struct {
	checks     int // network checks
	unassigned int // those that no server can run
	findings   []finding
	// mayName reports whether the reader may see the name of a node, or with a service name, that of its check.
	mayName func(node, service string) bool
}

// newSurvey finds the checks and nodes that nothing checks. While consul-esm is registered, it may be checking the external nodes.
func newSurvey(tx *state.Tx, a *Assignment, mayName func(node, service string) bool) *survey {
	s := &survey{mayName: mayName}
	esm := hasESM(tx)
	for c := range checksToRun(tx) {
		s.checks++
		switch p := a.place(checkKey(c.node, c.id)); {
		case p.refused:
			s.unassigned++
			s.add(warnRefused, c.node, catalog.FindCheck(tx, c.node, c.id))
		case p.owner == "" && (!esm || c.node == clusterreg.Node):
			s.unassigned++
			s.add(warnNoServer, c.node, catalog.FindCheck(tx, c.node, c.id))
		}
	}
	if !esm {
		s.addESMLeftovers(tx)
	}
	return s
}

// addESMLeftovers finds the nodes that rely on consul-esm's ping.
func (s *survey) addESMLeftovers(tx *state.Tx) {
	for n := range catalog.AllNodes(tx) {
		if !n.IsExternal() {
			continue
		}
		if c := catalog.FindCheck(tx, n.Node, esmNodeCheck); c != nil && !c.Definition.IsNetworkCheck() {
			s.add(warnLeftover, n.Node, nil)
		}
		if n.Meta["external-probe"] == "true" && !hasNetworkCheck(tx, n.Node) {
			s.add(warnProbeOnly, n.Node, nil)
		}
	}
}

func hasNetworkCheck(tx *state.Tx, node string) bool {
	for c := range catalog.ChecksOn(tx, node) {
		if c.Definition.IsNetworkCheck() {
			return true
		}
	}
	return false
}

// add counts a check, or the node if c is nil.
func (s *survey) add(warning, node string, c *catalog.Check) {
	n := slices.IndexFunc(s.findings, func(f finding) bool { return f.warning == warning })
	if n < 0 {
		n = len(s.findings)
		s.findings = append(s.findings, finding{warning: warning})
	}
	f := &s.findings[n]
	f.count++
	name, service := node, ""
	if c != nil {
		name, service = node+"/"+c.CheckID, c.ServiceName
	}
	if len(f.examples) < maxExamples && s.mayName(node, service) {
		f.examples = append(f.examples, name)
	}
}
