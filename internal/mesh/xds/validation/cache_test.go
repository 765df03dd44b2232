package validation

import (
	"fmt"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
)

func TestCacheNoticesChangesAndEvictsOldMessages(t *testing.T) {
	var cache Cache
	cluster := &clusterv3.Cluster{}
	for round := range 5 {
		cache.NextRound()
		if err := cache.Check(&listenerv3.Listener{}); err != nil {
			t.Fatal(err)
		}
		if cluster.Name = ""; cache.Check(cluster) == nil { // encoded like the listener
			t.Fatalf("round %d: a cluster without a name is valid", round)
		}
		cluster.Name = fmt.Sprint("c", round)
		if err := cache.Check(cluster); err != nil {
			t.Fatal(err)
		}
	}
	if len(cache.current) != 2 || len(cache.previous) != 2 {
		t.Errorf("the cache holds %d and %d messages, want 2 of each round", len(cache.current), len(cache.previous))
	}
}
