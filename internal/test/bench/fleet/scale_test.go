//go:build bench && linux

package fleet

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
)

// The targets of BenchmarkScale.
const (
	maxUnrelatedFactor = 3   // an unrelated write with all watchers, against the same with none
	maxOneRowFactor    = 2   // a one-row change, against the smallest catalog
	maxGrowthFactor    = 1.2 // any other row, against linear growth from the smallest catalog
	maxPageMillis      = 300
	maxPageMiB         = 50
)

// scaleConfig keeps Raft snapshots out of the measurements, and lifts the rate limits on certificates and coordinates.
const scaleConfig = `raft_snapshot_threshold = 10000000 connect { enabled = true ca_config { csr_max_per_second = 0 } }
	consul { update_max_batches = 10000 update_period = "2s" }`

// BenchmarkScale prints the leader's CPU time per operation for each size of the catalog. It marks a missed target, but does not fail.
func BenchmarkScale(b *testing.B) {
	smallest, writesOnly := &baseline{values: map[string]float64{}}, os.Getenv("SCALE_WRITES") != ""
	for size := range strings.SplitSeq(cmp.Or(os.Getenv("SCALE_NODES"), "2000,20000"), ",") {
		nodes, err := strconv.Atoi(size)
		if err != nil || nodes < serviceSize {
			b.Fatalf("SCALE_NODES has %q: must be an integer of at least %d", size, serviceSize)
		}
		smallest.nodes = cmp.Or(smallest.nodes, nodes)
		b.Run("nodes="+size, func(b *testing.B) {
			servers := startCluster(b, 2, scaleConfig) // some costs arise only with a second server; a third would slow the loading
			r := &scaleRun{b: b, smallest: smallest, meter: &costMeter{b: b, server: servers[0]},
				data: &datacenter{b: b, leader: servers[0], nodes: nodes, mesh: setting(b, "SCALE_MESH", 1000, 2*meshUpstreams)}}
			if r.load(); os.Getenv("SCALE_LOAD") != "" {
				return
			}
			if !writesOnly {
				r.measureReads(r.data.reads())
				r.measureWatchedLists()
			}
			r.data.loadMesh()
			r.data.loadTokens(setting(b, "SCALE_TOKENS", 3000, 6))
			if !writesOnly {
				r.data.loadCoordinates()
				r.measurePages()
				r.measureReads(r.data.consulUIReads())
			}
			r.measureWrites(servers, setting(b, "SCALE_MEMBERS", 5000, 1))
			b.ReportMetric(float64(r.missed), "missed-targets")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// A baseline holds the results for the smallest catalog, by row.
type baseline struct {
	nodes  int
	values map[string]float64
}

// A scaleRun measures one size of the catalog.
type scaleRun struct {
	b        *testing.B
	data     *datacenter
	meter    *costMeter
	smallest *baseline
	missed   int
}

// A row is one result.
type row struct {
	name, unit string
	value      float64
	limit      float64   // 0 if it has none of its own
	oneRow     bool      // it should not grow with the catalog
	op         operation // for a profile; may be zero
}

// report prints a row, and compares it with its limit and with the smallest catalog.
func (r *scaleRun) report(row row) {
	if !r.data.leader.IsLeader() {
		r.b.Fatalf("%s: the measured server is no longer the leader; the machine may be overloaded", row.name)
	}
	limit, note := cmp.Or(row.limit, math.Inf(1)), ""
	if base, ok := r.smallest.values[row.name]; !ok {
		r.smallest.values[row.name] = row.value
	} else if base > 0 {
		factor := maxGrowthFactor * float64(r.data.nodes) / float64(r.smallest.nodes)
		if row.oneRow {
			factor = maxOneRowFactor
		}
		limit, note = min(limit, factor*base), fmt.Sprintf("%5.1f times the smallest", row.value/base)
	}
	if row.value > limit {
		r.missed++
		note += fmt.Sprintf("  MISSED: at most %.2f", limit)
		if row.op.run != nil {
			r.meter.profile(fmt.Sprint(r.data.nodes, " ", row.name), row.op)
		}
	}
	fmt.Printf("%6d nodes  %-64s %10.2f %-4s %s\n", r.data.nodes, row.name, row.value, row.unit, note)
}

func (r *scaleRun) load() {
	before := r.meter.cpuMillis()
	wait := r.data.leader.startProfile(r.b)
	r.data.loadCatalog()
	r.meter.settle()
	r.report(row{name: "load: CPU", unit: "s", value: (r.meter.cpuMillis() - before) / 1000})
	wait()
	r.reportMemory("load: resident memory")
}

func (r *scaleRun) reportMemory(name string) {
	r.report(row{name: name, unit: "MiB", value: procField(r.b, r.data.leader.PID(), "status", "VmRSS:", 0) / 1024})
}

// measureReads leaves out the first read of each operation, which fills the cache.
func (r *scaleRun) measureReads(ops []operation) {
	for _, op := range ops {
		r.meter.once(op)
		r.report(row{name: "read: " + op.name, unit: "ms", value: r.meter.cost(op), op: op})
	}
}

// measureWatchedLists measures a check change with the blocking queries of Traefik and of Prometheus, including their responses.
func (r *scaleRun) measureWatchedLists() {
	d := r.data
	measure := func(name string, oneRow bool, paths ...string) {
		w := newWatchers(d.leader)
		defer w.stop()
		parallel(r.b, len(paths), func(n int) error { return w.add(paths[n], managementToken) })
		r.meter.settle()
		op := operation{name: name, run: awaiting(&w.changes, func(n int) error { return d.txn(setCheck(0, serviceName(0), n)) })}
		r.report(row{name: name, unit: "ms", value: r.meter.cost(op), oneRow: oneRow, op: op})
		check(r.b, w.err())
	}
	measure("read: blocking health/state/any", false, "/v1/health/state/any")
	measure("one row: check, with one watch per service", true, d.healthPaths()...)
	r.reportMemory("read: resident memory afterwards")
}

// measurePages measures the first visit of each page of the web UI, and later ones. Each follows a change.
func (r *scaleRun) measurePages() {
	for _, op := range r.data.uiPages() {
		cpu, memory := r.meter.onceWithMemory(op)
		r.report(row{name: "UI: " + op.name + ", first", unit: "ms", value: cpu, limit: maxPageMillis, op: op})
		r.report(row{name: "UI: " + op.name + ", allocated", unit: "MiB", value: memory, limit: maxPageMiB})
		r.report(row{name: "UI: " + op.name + ", again", unit: "ms", value: r.meter.cost(op), limit: maxPageMillis, op: op})
	}
}

// measureWrites measures unrelated writes before and after the members, sidecars and blocking queries arrive, and then related ones.
func (r *scaleRun) measureWrites(servers []*server, members int) {
	ops, alone := r.data.unrelatedWrites(), map[string]float64{}
	collectGarbage(r.b, r.data.leader)
	r.meter.settle()
	for _, op := range ops {
		alone[op.name] = r.meter.cost(op)
		r.report(row{name: "unrelated, no watchers: " + op.name, unit: "ms", value: alone[op.name], oneRow: true, op: op})
	}
	joinMembers(r.b, servers, members)
	r.data.awaitRows(`/v1/catalog/nodes?filter=Node+matches+"^member-"`, members)
	sidecars, w := r.data.connectSidecars(), r.data.watchWithTokens()
	defer w.stop()
	collectGarbage(r.b, r.data.leader)
	r.meter.settle()
	r.report(row{name: "all watchers: idle CPU", unit: "ms/s", value: r.meter.idle()})
	r.reportMemory("all watchers: resident memory")
	for _, op := range ops {
		r.report(row{name: "unrelated, all watchers: " + op.name, unit: "ms", value: r.meter.cost(op), limit: maxUnrelatedFactor * alone[op.name],
			oneRow: true, op: op})
	}
	if n := w.changes.Load(); n > 0 {
		r.b.Errorf("%d blocking queries returned after unrelated writes", n)
	}
	for _, op := range r.data.oneRowChanges(w, sidecars) {
		r.report(row{name: "one row: " + op.name, unit: "ms", value: r.meter.cost(op), oneRow: true, op: op})
	}
	check(r.b, w.err())
	if n := sidecars.failures.Load(); n > 0 {
		r.b.Errorf("%d sidecars lost their xDS stream", n)
	}
}
