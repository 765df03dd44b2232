package catalogsync

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

var webKey = key{Namespace: "app", Name: "web"}

// step applies one random change of the plan, and returns false if there is none.
func step(rng *rand.Rand, inv *inventory, d desired) bool {
	p := planner{service: webKey, inventory: inv}.diff(d)
	changes := slices.Concat(p[:]...)
	if len(changes) > 0 {
		inv.apply(changes[rng.IntN(len(changes))])
	}
	return len(changes) > 0
}

func randomDesired(rng *rand.Rand, r *rules) desired {
	annotations := []string{"service-name=shop", "service-port=admin", "service-tags=a", "service-weight=3", "service-weight=x", "service-sync=false"}
	var endpoints []string
	for range rng.IntN(6) {
		endpoints = append(endpoints, fmt.Sprintf("10.0.0.%d %s", 1+rng.IntN(6), []string{"", "unready", "zone=a"}[rng.IntN(3)]))
	}
	chosen := slices.DeleteFunc(annotations, func(string) bool { return rng.IntN(5) > 0 })
	otherPort := kubeSlice("web", endpoints[:len(endpoints)/3]...)
	otherPort.Ports[1].Port = new(int32(8081))
	return mapObjects(r, kubeService("web", chosen...), kubeSlice("web", endpoints...), otherPort)
}

// TestConvergence changes Kubernetes and damages the catalog while plans are only partly applied.
func TestConvergence(t *testing.T) {
	r := testRules(t)
	for seed := range uint64(500) {
		rng := rand.New(rand.NewPCG(seed, 0))
		inv := newInventory(r)
		var foreign []*entry
		var d desired
		for round := range 8 {
			d = randomDesired(rng, r)
			for i, target := range d.targets {
				e := &entry{instance: *target.withID(fmt.Sprint("other-", round, "-", i))}
				e.Meta = map[string]string{metaNamespace: "app"}
				switch rng.IntN(12) {
				case 0: // from consul-k8s
					e.otherChecks = []string{"old"}
				case 1: // from another cluster's consul-k8s
					e.Tags, foreign = []string{"west"}, append(foreign, e)
				case 2: // from another cluster's sync
					e.Meta[metaCluster], e.Meta[metaService], foreign = "west", "web", append(foreign, e)
				default:
					continue
				}
				inv.put(e)
			}
			for range rng.IntN(8) {
				step(rng, inv, d)
			}
			if owned := sortedEntries(inv.owned[webKey]); len(owned) > 0 && rng.IntN(3) == 0 {
				inv.remove(owned[0].ID)
			}
		}
		for steps := 0; step(rng, inv, d); steps++ {
			if steps > 200 {
				t.Fatalf("seed %d: the plan does not become empty", seed)
			}
		}
		for _, e := range foreign {
			if inv.all[e.ID] != e {
				t.Fatalf("seed %d: changed %+v", seed, e)
			}
		}
		owned := sortedEntries(inv.owned[webKey])
		if d.invalid != nil && len(owned) == 0 {
			continue
		}
		if d.invalid != nil && len(d.targets) == 0 && len(owned) == 1 && owned[0].status == critical {
			continue // holds the definition
		}
		if len(owned) != len(d.targets) {
			t.Fatalf("seed %d: %d instances for %d targets", seed, len(owned), len(d.targets))
		}
		for _, want := range d.targets {
			matches := func(e *entry) bool {
				return e.Address == want.Address && e.status == want.status() && (d.invalid != nil || e.same(&want.instance))
			}
			if !slices.ContainsFunc(owned, matches) {
				t.Fatalf("seed %d: no instance for %+v", seed, want)
			}
		}
	}
}

func TestRenamedPortRemovesNothing(t *testing.T) {
	r := testRules(t)
	inv := newInventory(r)
	s, slice := kubeService("web"), kubeSlice("web", "10.0.0.1")
	inv.apply(planner{service: webKey, inventory: inv}.diff(mapObjects(r, s, slice))[registration][0])
	s.Spec.Ports[0].Name = "renamed" // the slice follows later
	p := planner{service: webKey, inventory: inv}.diff(mapObjects(r, s, slice))
	if !p.empty() {
		t.Errorf("got the plan %+v, want none", p)
	}
}

func TestInvalidServiceIsAdopted(t *testing.T) {
	r := testRules(t)
	inv := newInventory(r)
	for id, address := range map[string]string{"web-1": "10.0.0.1", "web-unmatched": "10.9.0.1"} {
		meta := map[string]string{metaNamespace: "app"}
		inv.put(&entry{instance: instance{ID: id, Service: "web-app", Tags: []string{"k8s"}, Address: address, Port: 81, Meta: meta}})
	}
	for _, address := range []string{"10.0.0.1", "10.0.0.2"} {
		d := mapObjects(r, kubeService("web", "service-port=grpc"), kubeSlice("web", address))
		for range 5 { // like the reconciler, apply the most urgent change and plan again
			p := planner{service: webKey, inventory: inv}.diff(d)
			if !p.empty() {
				inv.apply(slices.Concat(p[:]...)[0])
			}
		}
		owned := sortedEntries(inv.owned[webKey])
		if len(owned) != 1 || owned[0].Address != address || owned[0].Port != 81 || len(inv.all) != 2 || inv.all["web-unmatched"] == nil {
			t.Fatalf("with a pod at %s, the sync owns %v of %v", address, owned, inv.all)
		}
	}
}
