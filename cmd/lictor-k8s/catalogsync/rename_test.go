package catalogsync

import (
	"strings"
	"testing"
)

const prodRules = `node "Prod" { policy = "write" }
	session "Prod" { policy = "write" }
	key_prefix "lictor-k8s/sync/prod/" { policy = "write" }`

func (w *world) removePrevious() bool {
	w.Helper()
	done, err := RemovePreviousNode(w.Context(), w.admin, "k8s-sync", "Prod")
	must(w, err)
	return done
}

func (w *world) hasPreviousNode() bool {
	var found nodeServices
	must(w, w.admin.Get(w.Context(), "/v1/catalog/node-services/k8s-sync", nil, &found))
	return found.Node != nil
}

func TestRemovePreviousNode(t *testing.T) {
	w := webWorld(t)
	w.grant(prodRules)
	old := w.start()
	w.await("web-app", bothPassing)
	renamed := w.start("-consul-node-name=Prod")
	const twice = "10.0.0.1 passing, 10.0.0.1 passing, 10.0.0.2 passing, 10.0.0.2 passing"
	w.await("web-app", twice)
	if w.removePrevious() {
		t.Error("removed a node whose lock is held")
	}
	renamed.stop()
	old.stop()
	if w.removePrevious() {
		t.Error("removed a node that has no successor")
	}
	w.expect("web-app", twice)
	w.start("-consul-node-name=Prod")
	w.eventually("the removal", w.removePrevious)
	w.expect("web-app", bothPassing)
	if w.hasPreviousNode() {
		t.Error("the empty node remains")
	}
}

func TestRemovePreviousNodeSparesOthers(t *testing.T) {
	w := webWorld(t)
	w.grant(prodRules)
	w.register("web-west", "10.9.0.1", "west", passing)
	old := w.start()
	w.await("web-app", bothPassing+", 10.9.0.1 passing")
	old.stop()
	other := w.start("-consul-node-name=Prod", "-cluster-id=north")
	w.eventually("the flag on the lock", func() bool {
		locks, err := (&agent{client: w.admin}).heldLocks(t.Context(), "Prod")
		return err == nil && len(locks) == 1 && locks[0].Flags == registeredFlag
	})
	if w.removePrevious() || strings.Count(w.instances("web-app"), passing) != 5 {
		t.Fatalf("removed another cluster's instances, leaving %s", w.instances("web-app"))
	}
	other.stop()
	w.call("/v1/catalog/deregister", nil, `{"Node": "Prod"}`)
	w.start("-consul-node-name=Prod")
	w.eventually("the removal", w.removePrevious)
	w.expect("web-app", bothPassing+", 10.9.0.1 passing")
	w.expect(markerName, passing)
}
