package timeline

import (
	"bytes"
	"fmt"
	"testing"

	"lictor/catalog"
	"lictor/raftstore"
)

// churn registers and deregisters count instances, whose IDs have the given format.
func (r *replica) churn(format string, count int) {
	for i := range count {
		r.flap("a", fmt.Sprintf(format, i), 1)
		r.apply(&catalog.Deregister{Node: "a", ServiceID: fmt.Sprintf(format, i)})
	}
}

func TestCurrentStatusOutlastsChurn(t *testing.T) {
	for name, churn := range map[string]func(r *replica){
		"services":                 func(r *replica) { r.churn("job%d-1", 100) },
		"instances of one service": func(r *replica) { r.churn("web-job%d", 100) },
		"services without checks": func(r *replica) {
			for i := range 100 {
				reg := registration("a", fmt.Sprintf("job%d-1", i), "passing")
				reg.Check, reg.Checks = nil, nil
				r.apply(reg)
			}
		},
		"nodes": func(r *replica) {
			for i := range 100 {
				r.apply(nodeCheck(fmt.Sprint("spot", i), "passing", ""))
				r.apply(&catalog.Deregister{Node: fmt.Sprint("spot", i)})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t, 64<<10)
			r.apply(nodeCheck("a", "critical", ""))
			for i := range 5 {
				r.flap("a", fmt.Sprint("web-", i), 3)
			}
			r.apply(&raftstore.FinalizeUpgrade{Version: "0.4.0"})
			churn(r)
			r.checkConsistency()
			if got := r.events(Request{Service: "web", Latest: true}); len(got) != 6 {
				t.Errorf("the history explains %d of 6 checks", len(got))
			}
			if newest := r.events(Request{})[0]; newest.Index != r.index {
				t.Errorf("the newest event was evicted: the last is %+v", newest)
			}
		})
	}
}

func TestLargeServiceKeepsRecentEventsAndSparesSmallOnes(t *testing.T) {
	r := newReplica(t, 64<<10)
	r.apply(&raftstore.FinalizeUpgrade{Version: "0.4.0"})
	r.flap("a", "db-1", 5)
	for i := range 200 {
		r.flap("a", fmt.Sprint("web-", i), 1)
	}
	r.apply(&catalog.Deregister{Node: "a", ServiceID: "web-199"})
	r.checkConsistency()
	if got := r.events(Request{Service: "db"}); len(got) != 6 {
		t.Errorf("the small service has %d of its 6 events", len(got))
	}
	if got := r.events(Request{Type: catalog.Deregistration}); len(got) != 2 {
		t.Errorf("the deregistration has the events %+v", got)
	}
}

func TestNothingIsMarkedBeforeFinalization(t *testing.T) {
	r := newReplica(t, 64<<10)
	r.apply(&raftstore.FinalizeUpgrade{Version: "0.3.0"})
	r.flap("a", "web-1", 3)
	r.churn("job%d-1", 50)
	for _, field := range []string{"Marked", "Current", "GoneAt"} {
		if bytes.Contains(r.snapshot(), []byte(field)) {
			t.Errorf("the snapshot has the field %s, which 0.3.0 lacks", field)
		}
	}
}

// checkMarks compares the marks of events and groups with the catalog.
func (r *replica) checkMarks() {
	tx := r.DB().Read()
	if !ReadStatus(tx).Marked {
		return
	}
	currentBytes, services := map[string]int64{}, map[string]string{}
	for e := range records.All(tx) {
		if e.Current != e.isCurrentStatus(tx) {
			r.t.Fatalf("%+v has the wrong mark", e)
		}
		currentBytes[e.group()] += e.currentSize()
		services[e.group()] = e.ServiceName
	}
	for g := range groups.All(tx) {
		gone := services[g.Key] != "" && !catalog.HasService(tx, services[g.Key])
		if g.CurrentBytes != currentBytes[g.Key] || (g.GoneAt != 0) != gone {
			r.t.Fatalf("%+v, but gone=%v and its current events take %d bytes", g, gone, currentBytes[g.Key])
		}
	}
}
