package catalogsync

import (
	"testing"
	"time"
)

func (k *fakeKube) listCount() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lists
}

func (k *fakeKube) watchCount() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.watches
}

func TestClosedWatchResumes(t *testing.T) {
	w := webWorld(t)
	r := w.start()
	w.await("web-app", bothPassing)
	before := w.kube.listCount()
	for _, address := range []string{"10.0.0.3", "10.0.0.4", "10.0.0.5"} {
		time.Sleep(1100 * time.Millisecond) // the reflector treats a watch that ends within a second as failed
		watches := w.kube.watchCount()
		w.kube.update(func() { w.kube.closes++ })
		w.kube.put(kubeSlice("web", address))
		w.await("web-app", address+" passing")
		w.eventually("all watches to resume", func() bool { return w.kube.watchCount() >= watches+len(listKinds) })
		r.awaitMetric("ready 1")
	}
	if lists := w.kube.listCount() - before; lists != 0 {
		t.Errorf("closed watches caused %d lists, want 0", lists)
	}
}

func TestExpiredWatchListsAgain(t *testing.T) {
	w := webWorld(t)
	w.start()
	w.await("web-app", bothPassing)
	w.kube.stall()
	w.kube.put(kubeSlice("web", "10.0.0.3"))
	before := w.kube.listCount()
	w.kube.update(func() { w.kube.closes, w.kube.oldest = 1, len(w.kube.state.history) })
	w.await("web-app", "10.0.0.3 passing")
	if w.kube.listCount() == before {
		t.Error("an expired watch caused no list")
	}
}

func TestLeaderWaitsForSlowLists(t *testing.T) {
	w := webWorld(t)
	w.kube.update(func() { w.kube.delay = 3500 * time.Millisecond }) // more than three session TTLs
	w.start("-session-ttl=1s")
	w.await("web-app", bothPassing)
}
