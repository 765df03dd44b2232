package summary

import (
	"cmp"
	"slices"
	"strings"
	"unique"

	"github.com/tinylib/msgp/msgp"

	"lictor/catalog"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
)

// compactVersions is the number of versions that a CompactCatalog retains, for evaluations that a later one has overtaken.
const compactVersions = 4

// A CompactCatalog holds what the web UI's service list needs of each node of one state.DB, regardless of ACLs. Reads build it
// and update it from the journals, so it costs writes nothing. Its size follows the catalog: about 200 bytes per node, 8 per
// instance, and 300 plus the tags for each distinct compactInstance. The zero value is ready for concurrent use.
type CompactCatalog struct {
	mu       fairqueue.Mutex  // guards versions
	versions []compactVersion // oldest first; they share their unchanged nodes
}

type compactVersion struct {
	version state.Version
	nodes   []*compactNode // in order of key; immutable
}

type compactNode struct {
	key       string // the name in lower case
	node      *catalog.Node
	checks    checkSummary
	instances []unique.Handle[compactInstance] // in order of ID
}

// A compactInstance omits IDs and addresses, so most instances of a service share one.
type compactInstance struct {
	service, kind, source string
	nodePeer              string // decides which ACL rules apply
	tags                  string // consecutive MessagePack strings
	native, imported      bool
	checks                checkSummary // without the node's

	// These are set for a sidecar proxy.
	destination string
	transparent bool
	servesAll   bool
	serves      int // otherwise the position of its instance on the node, or -1
}

type checkSummary struct {
	passing, warning, critical int
	verdict
}

// A verdict is the result of healthOf, with the notes of the first maintenance check.
type verdict struct {
	health health
	reason string
}

// and returns the verdict for the checks of v followed by those of next.
func (v verdict) and(next verdict) verdict {
	if v.health != maintenance && (next.health == maintenance || next.health < v.health) {
		return next
	}
	return v
}

// ofSidecar returns what the verdict on a sidecar means for its instance. A drained sidecar hides only its own failing checks.
func (v verdict) ofSidecar() verdict {
	if v.health == maintenance {
		v.health = sidecarDrained
	}
	return v
}

func verdictOf(checks []*catalog.Check) verdict {
	v := verdict{health: healthOf(checks)}
	if v.health == maintenance {
		v.reason = checks[slices.IndexFunc(checks, isMaintenance)].Notes
	}
	return v
}

func summarizeChecks(checks []*catalog.Check) checkSummary {
	s := checkSummary{verdict: verdictOf(checks)}
	for _, c := range checks {
		switch c.Status {
		case catalog.Passing:
			s.passing++
		case catalog.Warning:
			s.warning++
		case catalog.Critical:
			s.critical++
		}
	}
	return s
}

func newCompactNode(rows *catalog.NodeRows) *compactNode {
	n := &compactNode{key: strings.ToLower(rows.Node.Node), node: rows.Node, checks: summarizeChecks(rows.NodeChecks),
		instances: make([]unique.Handle[compactInstance], len(rows.Entries))}
	var tags []byte
	for position, e := range rows.Entries {
		s := e.Service
		tags = tags[:0]
		for _, tag := range s.Tags {
			tags = msgp.AppendString(tags, tag)
		}
		i := compactInstance{service: s.Service, kind: s.Kind, source: s.Meta[ExternalSourceKey], nodePeer: e.Node.PeerName, tags: string(tags),
			native: s.Connect.Native, imported: isImported(e), checks: summarizeChecks(e.Checks[len(rows.NodeChecks):])}
		if destination := s.Destination(); destination != "" && destination != s.Service {
			i.destination, i.transparent, i.servesAll = destination, s.Proxy.Mode == "transparent", s.Proxy.DestinationServiceID == ""
			i.serves = positionOf(rows.Entries, s.Proxy.DestinationServiceID)
		}
		n.instances[position] = unique.Make(i)
	}
	return n
}

// positionOf returns the position of an instance among those of a node, or -1.
func positionOf(entries []*catalog.Entry, id string) int {
	position, found := slices.BinarySearchFunc(entries, strings.ToLower(id), func(e *catalog.Entry, id string) int {
		return cmp.Compare(strings.ToLower(e.Service.ID), id)
	})
	if !found {
		return -1
	}
	return position
}

func (i *compactInstance) tagList() (tags []string) {
	for rest := []byte(i.tags); len(rest) > 0; {
		var tag string
		tag, rest, _ = msgp.ReadStringBytes(rest) // encoded by newCompactNode
		tags = append(tags, tag)
	}
	return tags
}

// at returns the nodes as tx sees them, and watches nothing. Any read may unwind the evaluation, so c changes only after the last.
func (c *CompactCatalog) at(tx *state.Tx) []*compactNode {
	tx = tx.Unwatched()
	c.mu.Lock(tx.Work())
	defer c.mu.Unlock(tx.Work())
	nodes, updated := c.update(tx)
	if !updated {
		for rows := range catalog.ScanNodes(tx, catalog.AllNodes(tx)) {
			nodes = append(nodes, newCompactNode(rows))
		}
	}
	if n := len(c.versions); n == 0 || c.versions[n-1].version < tx.Version() {
		if !updated {
			c.versions = nil // they share nothing with the new one
		} else if n == compactVersions {
			c.versions = slices.Delete(c.versions, 0, 1)
		}
		c.versions = append(c.versions, compactVersion{tx.Version(), nodes})
	}
	return nodes
}

// update derives the nodes of tx from a retained version. It reports false if the journals reach back to none.
func (c *CompactCatalog) update(tx *state.Tx) ([]*compactNode, bool) {
	for _, base := range slices.Backward(c.versions) {
		if base.version > tx.Version() {
			continue
		}
		changed, complete := catalog.ChangedNodes(tx, base.version)
		if !complete {
			break
		}
		return reloadNodes(tx, base.nodes, changed), true
	}
	return nil, false
}

// reloadNodes returns a copy of old in which the nodes with the sorted keys are read from tx.
func reloadNodes(tx *state.Tx, old []*compactNode, keys []string) []*compactNode {
	nodes := make([]*compactNode, 0, len(old)+len(keys))
	for _, key := range keys {
		position, found := slices.BinarySearchFunc(old, key, func(n *compactNode, key string) int { return cmp.Compare(n.key, key) })
		if nodes, old = append(nodes, old[:position]...), old[position:]; found {
			old = old[1:]
		}
		if n := catalog.FindNode(tx, key); n != nil {
			for rows := range catalog.ScanNodes(tx, slices.Values([]*catalog.Node{n})) {
				nodes = append(nodes, newCompactNode(rows))
			}
		}
	}
	return append(nodes, old...)
}
