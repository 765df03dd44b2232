package local

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func describeHealth(rows []*catalog.Instance, checks []*catalog.Check) (lines []string) {
	for _, row := range rows {
		lines = append(lines, fmt.Sprint("service ", row.ID, " ", row.Service))
	}
	for _, c := range checks {
		lines = append(lines, fmt.Sprint("check ", c.CheckID, " ", c.ServiceID, " ", c.ServiceName))
	}
	slices.Sort(lines)
	return lines
}

// scanHealth computes the result of ServiceHealth from the full lists.
func (b *fixture) scanHealth(id, name string) (rows []*catalog.Instance, checks []*catalog.Check) {
	selected := map[string]bool{"": true}
	for _, row := range b.Services() {
		if row.ID == id || row.Service == name {
			rows = append(rows, row)
			selected[row.ID] = true
		}
	}
	for _, c := range b.Checks() {
		if selected[c.ServiceID] {
			checks = append(checks, c)
		}
	}
	return rows, checks
}

func TestServiceHealthAgreesWithFullLists(t *testing.T) {
	running(t, nil, func(b *fixture) {
		ctx, random := b.t.Context(), rand.New(rand.NewPCG(1, 2))
		pick := func(prefix string) string { return fmt.Sprint(prefix, random.IntN(3)) }
		for step := range 500 {
			id := pick("id")
			registered, _ := b.Service(id)
			switch operation := random.IntN(5); {
			case operation == 0 || registered == nil:
				b.register(&catalog.ServiceDefinition{ID: id, Name: pick("name"), Check: ttl(time.Hour)})
			case operation == 1:
				b.must(b.DeregisterService(ctx, id))
			case operation == 2:
				b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: pick("check"), ServiceID: id, TTL: catalog.Duration(time.Hour)}, ""))
			case operation == 3:
				b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: pick("check"), TTL: catalog.Duration(time.Hour)}, ""))
			default:
				synctest.Wait()
			}
			for _, q := range []struct{ id, name string }{{id: pick("id")}, {name: pick("name")}} {
				if got, want := describeHealth(b.ServiceHealth(q.id, q.name)), describeHealth(b.scanHealth(q.id, q.name)); !slices.Equal(got, want) {
					b.t.Fatalf("step %d, %+v: got %q, want %q", step, q, got, want)
				}
			}
		}
		for id := range b.Services() {
			b.must(b.DeregisterService(ctx, id))
		}
		if len(b.table.named) != 0 {
			b.t.Errorf("the index still has %v", b.table.named)
		}
	})
}
