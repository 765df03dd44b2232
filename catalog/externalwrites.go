package catalog

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"lictor/internal/state"
)

// ExternalWrites adjusts the writes of one request before it is logged, so that none stops a check that the servers run by accident.
// Its instance would then keep passing after it dies. Call the methods in the order of the writes.
type ExternalWrites struct {
	service *Service
	tx      *state.Tx
	marks   map[string]bool   // whether the request leaves a node external, by folded name
	checks  map[string]*Check // that the request has written, or nil for one that it has removed, by folded node and ID
}

// ExternalWrites returns the ExternalWrites of a new request.
func (s *Service) ExternalWrites() *ExternalWrites {
	return &ExternalWrites{service: s, tx: s.Log.DB().ReadUnwatched(), marks: map[string]bool{}, checks: map[string]*Check{}}
}

// protectExternalChecks applies ExternalWrites to a registration.
func (s *Service) protectExternalChecks(r *Register) {
	old := FindNode(s.Log.DB().ReadUnwatched(), r.Node)
	if (old == nil || !old.IsExternal()) && r.NodeMeta[externalNodeKey] == "" {
		return // spares the registrations of agents the allocations
	}
	w := s.ExternalWrites()
	requested := slices.DeleteFunc(append(slices.Clone(r.Checks), r.Check), func(c *Check) bool { return c == nil })
	if old == nil || !r.SkipNodeUpdate {
		r.NodeMeta = w.SetNode(r.Node, r.NodeMeta, requested)
	}
	for _, c := range requested {
		w.SetCheck(r.Node, c)
	}
}

// SetNode returns the metadata to write. A node with checks that the servers run stays external, unless meta has another value for
// that key. requested has the checks that the request writes to the node.
func (w *ExternalWrites) SetNode(node string, meta map[string]string, requested []*Check) map[string]string {
	_, given := meta[externalNodeKey]
	if !given && w.runsChecksOf(node) && slices.ContainsFunc(append(w.checksOn(node), requested...), isNetworkCheck) {
		marked := map[string]string{externalNodeKey: "true"}
		maps.Copy(marked, meta)
		meta = marked
	}
	w.marks[state.FoldKey(node)] = (&Node{Meta: meta}).IsExternal()
	return meta
}

// SetCheck gives c the ID ID:SERVICE_ID if the servers run a check of another instance under its own. The stored check keeps its ID,
// so that repeating either registration changes nothing. So does repeating c's after the other instance is gone.
func (w *ExternalWrites) SetCheck(node string, c *Check) {
	id := cmp.Or(c.CheckID, c.Name)
	if id == "" || !w.runsChecksOf(node) {
		return
	}
	isForeign := func(id string) bool {
		other := w.check(node, id)
		return other != nil && !strings.EqualFold(other.ServiceID, c.ServiceID)
	}
	old, separate := w.check(node, id), DisplacedCheckID(id, c.ServiceID, isForeign)
	isOwn := old != nil && !isForeign(id)
	isProtected := old != nil && old.ServiceID != "" && isNetworkCheck(old) && !onlyOmitsServiceID(c, old)
	if !isOwn && (isProtected || w.check(node, separate) != nil) {
		c.CheckID = separate
	}
	w.KeepCheck(node, c)
}

// onlyOmitsServiceID reports whether c is a write to old that names neither an instance nor another target, such as a new status.
// As a separate check of the node, it would affect every instance there, and registering old again would not replace it.
func onlyOmitsServiceID(c, old *Check) bool {
	return c.ServiceID == "" && (!isNetworkCheck(c) || reflect.DeepEqual(c.Definition, old.Definition))
}

// KeepCheck notes a check that is written under its own ID, as by a check-and-set, which names the row that it replaces.
func (w *ExternalWrites) KeepCheck(node string, c *Check) {
	w.checks[state.FoldKey(node, cmp.Or(c.CheckID, c.Name))] = c
}

// RemoveCheck notes the removal of a check, which frees its ID.
func (w *ExternalWrites) RemoveCheck(node, id string) { w.checks[state.FoldKey(node, id)] = nil }

// RemoveInstance notes the removal of an instance with its checks.
func (w *ExternalWrites) RemoveInstance(node, id string) {
	if !w.runsChecksOf(node) {
		return
	}
	for _, c := range w.checksOn(node) {
		if strings.EqualFold(c.ServiceID, id) {
			w.RemoveCheck(node, cmp.Or(c.CheckID, c.Name))
		}
	}
}

// RemoveNode notes the removal of a node with its checks.
func (w *ExternalWrites) RemoveNode(node string) {
	for _, c := range w.checksOn(node) {
		w.RemoveCheck(node, cmp.Or(c.CheckID, c.Name))
	}
	w.marks[state.FoldKey(node)] = false
}

// runsChecksOf reports whether the servers run the network checks of a node, after the writes so far.
func (w *ExternalWrites) runsChecksOf(node string) bool {
	if marked, written := w.marks[state.FoldKey(node)]; written {
		return marked && w.service.runsExternalChecks()
	}
	return w.service.runsChecksOf(w.tx, node)
}

// check returns a check after the writes so far, or nil.
func (w *ExternalWrites) check(node, id string) *Check {
	if c, written := w.checks[state.FoldKey(node, id)]; written {
		return c
	}
	return FindCheck(w.tx, node, id)
}

// checksOn returns the checks of a node after the writes so far.
func (w *ExternalWrites) checksOn(node string) (all []*Check) {
	for c := range ChecksOn(w.tx, node) {
		if _, written := w.checks[state.FoldKey(node, c.CheckID)]; !written {
			all = append(all, c)
		}
	}
	for k, c := range w.checks {
		if c != nil && k == state.FoldKey(node, cmp.Or(c.CheckID, c.Name)) {
			all = append(all, c)
		}
	}
	return all
}

func isNetworkCheck(c *Check) bool { return c.Definition.IsNetworkCheck() }
