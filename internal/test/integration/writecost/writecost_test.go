package writecost

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/agent/server"
	"lictor/internal/federationstate"
	"lictor/internal/rpc"
	"lictor/internal/test/integration/testcluster"
	"lictor/internal/view"
)

const (
	smallSize, largeSize = 2, 20 // nodes
	// slackBytes allows for longer indexes and different compression.
	slackBytes = 64
	// settleTime covers throttled queries and batched coordinates.
	settleTime = 12 * time.Second
)

// A cell is one watch under one write.
type cell struct{ query, arguments, write string }

// queryTypes returns the types of all of a server's queries by name.
func queryTypes() map[string]rpc.Types {
	views := view.New(view.Config{})
	defer views.Stop()
	server.DeclareQueries(views)
	types := views.Types()
	delete(types, federationstate.ListQuery.Name) // both fail without gateway federation, and read only their table
	delete(types, federationstate.GatewaysQuery.Name)
	return types
}

// openWatches streams each query with all arguments that the server accepts.
func (c connection) openWatches(ctx context.Context) (watches []*watch) {
	for query, types := range queryTypes() {
		before := len(watches)
		var refusal error
		for _, args := range c.arguments(types.Args) {
			if w, err := c.openWatch(ctx, query, args, types.Reply); err != nil {
				refusal = err
			} else {
				watches = append(watches, w)
			}
		}
		if len(watches) == before {
			c.Errorf("%s accepts no arguments: add values for its fields to subjects, or data to load: %v", query, refusal)
		}
	}
	return watches
}

// measure returns the costs in a datacenter of the given size.
func measure(t *testing.T, nodes int) map[cell]cost {
	costs := map[cell]cost{}
	testcluster.Run(t, 1, 0, settings, func(cluster *testcluster.Cluster) {
		d := &datacenter{Cluster: cluster, server: cluster.Leader()}
		d.load(nodes)
		d.Sleep(time.Minute)
		conn := d.connect()
		defer conn.pool.Stop()
		ctx, cancel := context.WithCancel(d.Context())
		defer cancel()
		watches := conn.openWatches(ctx)
		d.Sleep(settleTime)
		for _, w := range watches {
			w.observe()
		}
		for _, write := range append(unrelatedWrites(), relatedWrites()...) {
			write.apply(d)
			d.Sleep(settleTime)
			for _, w := range watches {
				c := w.observe()
				if c.changed && c.bytes == 0 {
					d.Errorf("missed wake-up: %s %s after %s", w.request.Query, w.label, write.name)
				}
				costs[cell{w.request.Query, w.label, write.name}] = c
			}
		}
	})
	return costs
}

func TestWriteCostsOnlyWhatItChanges(t *testing.T) {
	small, large := measure(t, smallSize), measure(t, largeSize)
	wasted, growing := findings{}, findings{}
	unrelated := unrelatedWrites()
	for at, c := range large {
		if (c.isWaste() || small[at].isWaste()) && slices.ContainsFunc(unrelated, func(w write) bool { return w.name == at.write }) {
			wasted.add(at)
		}
		if c.bytes > small[at].bytes+slackBytes {
			growing.add(at)
		}
	}
	wasted.check(t, "is evaluated or sent although its result stays the same", wastedEvaluations)
	growing.check(t, "sends more for one change in a larger datacenter", wholeResults)
}

// findings has an example of the arguments by query and write.
type findings map[string]map[string]string

func (f findings) add(at cell) {
	if f[at.query] == nil {
		f[at.query] = map[string]string{}
	}
	f[at.query][at.write] = max(f[at.query][at.write], at.arguments)
}

// check fails for each finding without an exception, and for each exception without a finding.
func (f findings) check(t *testing.T, fault string, exceptions []exception) {
	for _, e := range exceptions {
		for _, query := range strings.Fields(e.queries) {
			before := len(f[query])
			maps.DeleteFunc(f[query], func(write, _ string) bool { return e.covers(write) })
			if len(f[query]) == before {
				t.Errorf("%s no longer needs the exception %q", query, e.reason)
			}
		}
	}
	for _, query := range slices.Sorted(maps.Keys(f)) {
		if writes := slices.Sorted(maps.Keys(f[query])); len(writes) > 0 {
			t.Errorf("%s %s, after: %s\nfor example %s", query, fault, strings.Join(writes, ", "), f[query][writes[0]])
		}
	}
}
