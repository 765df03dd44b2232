//go:build e2e && linux

package kubernetes

import (
	"context"
	"log"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// kubelet stands in for the kubelets of all nodes. It runs the pods whose image has "lictor" in its name.
type kubelet struct {
	api *apiClient
	dir string

	mu      sync.Mutex            // guards the maps
	workers map[string]*podWorker // by UID
	down    map[string]bool       // by the pod's API path
	clocks  map[string]string     // clock files by namespace
}

func startKubelet(api *apiClient, dir string) *kubelet {
	k := &kubelet{api: api, dir: dir, workers: map[string]*podWorker{}, down: map[string]bool{}, clocks: map[string]string{}}
	go func() {
		for ; ; time.Sleep(pollInterval) {
			// Pods keep running while the API server is down.
			pods, err := list[pod](api, "/api/v1/pods?resourceVersion=0")
			if err == nil {
				k.reconcile(pods)
			}
		}
	}()
	return k
}

func (k *kubelet) reconcile(pods []pod) {
	k.mu.Lock()
	defer k.mu.Unlock()
	exists := map[string]bool{}
	for _, p := range pods {
		if p.Spec.NodeName == "" || !strings.Contains(p.Spec.Containers[0].Image, "lictor") {
			continue
		}
		uid := p.Metadata.UID
		exists[uid] = true
		if k.workers[uid] == nil {
			k.workers[uid] = k.startWorker(p)
		}
		if p.terminating() {
			k.workers[uid].terminate(seconds(*p.Metadata.DeletionGracePeriodSeconds))
		}
	}
	for uid, w := range k.workers {
		if !exists[uid] {
			w.terminate(0)
		}
	}
}

func (k *kubelet) startWorker(p pod) *podWorker {
	output, err := openLog(k.dir, p.Metadata.Namespace, p.Metadata.Name)
	if err != nil {
		log.Fatal(err)
	}
	w := &podWorker{
		api:       k.api,
		pod:       p,
		id:        len(k.workers),
		dir:       filepath.Join(k.dir, "pods", p.Metadata.UID),
		output:    output,
		clockFile: k.clocks[p.Metadata.Namespace],
		isDown:    func() bool { return k.isDown(p) },
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	w.terminate = func(grace time.Duration) { cancel(deletion{grace}) }
	go w.run(ctx)
	return w
}

// setDown kills a pod's container, and keeps it and any replacement of the same name from starting until it is called with false.
func (k *kubelet) setDown(p pod, down bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.down[p.path()] = down
}

func (k *kubelet) isDown(p pod) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.down[p.path()]
}

// setClock makes the later pods of a namespace run the skewable binaries, with a clock file of package movedclock.
func (k *kubelet) setClock(namespace, file string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.clocks[namespace] = file
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
