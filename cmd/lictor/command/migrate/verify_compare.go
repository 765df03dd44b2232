package migrate

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
)

// The results of comparing one object.
const (
	resultSame        = "same"
	resultLater       = "later"       // written or deleted in Lictor after the restore
	resultUnconfirmed = "unconfirmed" // consistent with a later deletion, of which there is no record
	resultLost        = "lost"
)

// A difference is an object that is lost or unconfirmed.
type difference struct{ Result, Kind, Name, Reason string }

// A verifyReport is the output of migrate verify.
type verifyReport struct {
	Counts      map[string]map[string]int // by kind, then by result
	Differences []difference
	Warnings    []string // records that the import changes
}

func (r *verifyReport) add(d difference) {
	if r.Counts[d.Kind] == nil {
		r.Counts[d.Kind] = map[string]int{}
	}
	r.Counts[d.Kind][d.Result]++
	if d.Reason != "" {
		r.Differences = append(r.Differences, d)
	}
}

func (r *verifyReport) total(result string) (n int) {
	for _, counts := range r.Counts {
		n += counts[result]
	}
	return n
}

// A comparison uses Raft indexes to distinguish later writes from lost data. A restore preserves Consul's indexes, and Lictor
// continues above them.
type comparison struct {
	consul, lictor *inventory
	restored       uint64 // Lictor's index at the restore; 0 if there was none
	source         uint64 // Consul's index in the restored snapshot
}

func compareInventories(consul, lictor *inventory) *verifyReport {
	c := comparison{consul: consul, lictor: lictor, restored: lictor.indexes["restored"]}
	for _, index := range lictor.indexes { // the import of Lictor 0.2.0 sets all of these to the snapshot's index
		if index < c.restored {
			c.source = max(c.source, index)
		}
	}
	c.source = cmp.Or(lictor.indexes["imported"], c.source, c.restored)

	dropped, changed := consul.importNotes()
	report := &verifyReport{Counts: map[string]map[string]int{}, Differences: []difference{}, Warnings: append([]string{}, changed...)}
	if c.restored == 0 {
		report.Warnings = append(report.Warnings, "no snapshot has been restored into this Lictor cluster")
	}
	if retired := slices.DeleteFunc(slices.Collect(maps.Keys(consul.servers)), func(node string) bool { return !c.isRetired(node) }); len(retired) > 0 {
		report.Warnings = append(report.Warnings, "the Consul servers "+cli.QuoteNames(retired)+" were deregistered with their services, checks and sessions")
	}
	for _, record := range dropped {
		report.add(difference{Result: resultLost, Kind: "unsupported record", Reason: record})
	}
	all := maps.Clone(lictor.objects)
	maps.Copy(all, consul.objects)
	for id, o := range all {
		if result, reason := c.compare(id); result != "" {
			report.add(difference{result, objectKinds[id.table].label, o.name, reason})
		}
	}
	slices.SortFunc(report.Differences, func(a, b difference) int {
		return cmp.Or(cmp.Compare(a.Result, b.Result), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Reason, b.Reason))
	})
	return report
}

// compare returns the result for one object, or "" if it is not comparable.
func (c comparison) compare(id objectID) (result, reason string) {
	want, inConsul := c.consul.objects[id]
	got, inLictor := c.lictor.objects[id]
	switch {
	case inConsul && inLictor && want.digest == got.digest:
		return resultSame, ""
	case strings.HasPrefix(id.table, "connect-ca-") && (!inConsul || want.created == importIndex):
		return "", "" // Lictor generates a CA if the snapshot has no signing key
	case id.table == "federation-states" && !c.lictor.gatewayFederation:
		return "", "" // the import skips them
	case c.restored == 0 && !inConsul:
		return "", ""
	case c.restored > 0 && want.modified > c.source && want.modified != importIndex:
		return resultLost, "written to Consul after the restored snapshot was taken"
	case !inLictor:
		return c.explainMissing(id)
	case c.afterRestore(cmp.Or(got.modified, c.lictor.indexes[id.table])): // virtual IPs have no index of their own
		return resultLater, ""
	case !inConsul:
		return resultLost, "deleted in Consul, but present in Lictor"
	}
	return resultLost, "differs, and was not written after the restore"
}

// explainMissing decides whether an object that Lictor lacks was deleted after the restore. Only keys have a record of their
// deletion. Another object is lost unless every trace that its deletion would leave is there.
func (c comparison) explainMissing(id objectID) (result, reason string) {
	const notDeleted = "missing, and was not deleted after the restore"
	want := c.consul.objects[id]
	unchanged := func(scope string) bool {
		index, exists := c.lictor.indexes[scope]
		return exists && !c.afterRestore(index)
	}
	switch {
	case id.table == "kvs" && c.afterRestore(c.lictor.tombstones[id.key]):
		return resultLater, ""
	case id.table == "kvs" && c.afterRestore(c.lictor.reaped):
		return resultUnconfirmed, "missing; the tombstones that would confirm its deletion have expired"
	case id.table == "kvs", !c.afterRestore(c.lictor.indexes[id.table]), slices.ContainsFunc(want.scopes, unchanged):
		return resultLost, notDeleted
	case id.table == "sessions" && c.lictor.lockHolders[id.key]:
		return resultLost, "missing, but still holds a lock"
	case c.isRetired(want.node), !want.expires.IsZero() && want.expires.Before(time.Now()):
		return resultLater, ""
	}
	return resultUnconfirmed, "missing; it may have been deleted after the restore, or lost"
}

// isRetired reports whether a node is a Consul server that is gone, as a cutover to new hosts leaves it.
func (c comparison) isRetired(node string) bool {
	_, present := c.lictor.objects[objectID{"nodes", node}]
	return c.consul.servers[node] && !present && c.afterRestore(c.lictor.indexes["nodes"])
}

func (c comparison) afterRestore(index uint64) bool { return c.restored > 0 && index > c.restored }
