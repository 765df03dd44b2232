//go:build e2e && linux

package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"time"
)

// deletion is the cause with which a pod's context ends.
type deletion struct{ grace time.Duration }

func (d deletion) Error() string { return "deleted with a grace period of " + d.grace.String() }

// podWorker takes one pod through its life cycle. Only the goroutine in run changes its fields.
type podWorker struct {
	api       *apiClient
	pod       pod
	id        int
	dir       string
	output    *os.File
	clockFile string // empty for the real clock
	isDown    func() bool
	terminate func(grace time.Duration)

	sandbox  *sandbox
	volumes  map[string]string // directories by volume name
	restarts int
	statuses chan object // holds the status that is still to be sent
}

func (w *podWorker) logf(format string, args ...any) {
	fmt.Fprintf(w.output, "%s kubelet: %s\n", time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), fmt.Sprintf(format, args...))
}

// run returns once the pod has been deleted, which ends ctx, and its container has stopped.
func (w *podWorker) run(ctx context.Context) {
	defer w.output.Close()
	w.statuses = make(chan object, 1)
	go w.sendStatuses()
	if err := w.runContainers(ctx); err != nil {
		w.logf("failed to run the pod: %v", err)
	}
	<-ctx.Done()
	close(w.statuses)
	w.update(func() error {
		return w.api.delete(w.pod.path(), object{"gracePeriodSeconds": 0, "preconditions": object{"uid": w.pod.Metadata.UID}})
	})
}

func (w *podWorker) runContainers(ctx context.Context) (err error) {
	spec := w.pod.Spec
	if len(spec.Containers) != 1 || spec.HostNetwork {
		return fmt.Errorf("the stand-in supports one container and no host network, but got %d and %t", len(spec.Containers), spec.HostNetwork)
	}
	w.sandbox, err = newSandbox(w.id, w.hostname())
	if err != nil {
		return err
	}
	defer w.sandbox.close()
	if err := w.publishHostPorts(); err != nil {
		return err
	}
	w.logf("pod %s has address %s on %s", w.pod.Metadata.UID, w.sandbox.ip, spec.NodeName)
	w.setStatus("Pending", stopped)

	for _, c := range spec.InitContainers {
		if !w.runToCompletion(ctx, c, true) {
			w.setStatus("Failed", stopped)
			return nil
		}
	}
	if w.runToCompletion(ctx, spec.Containers[0], false) {
		w.setStatus("Succeeded", stopped)
	} else {
		w.setStatus("Failed", stopped)
	}
	return nil
}

// runToCompletion restarts a container as the pod's policy demands, and reports whether its last run succeeded.
func (w *podWorker) runToCompletion(ctx context.Context, c container, isInit bool) bool {
	policy := w.pod.Spec.RestartPolicy
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		if w.isDown() {
			continue
		}
		prepared, err := w.prepare(c)
		if err != nil {
			w.logf("failed to prepare container %s: %v", c.Name, err)
			continue
		}
		setState := func(state containerState) { w.setStatus("Running", state) }
		if isInit {
			setState = func(containerState) {}
		}
		err = prepared.run(ctx, setState)
		w.logf("container %s exited, with error %v", c.Name, err)
		finished := err == nil && (isInit || policy == "OnFailure")
		if finished || policy == "Never" || ctx.Err() != nil {
			return err == nil
		}
		w.restarts++
		setState(stopped)
	}
	return false
}

func (w *podWorker) hostname() string { return cmp.Or(w.pod.Spec.Hostname, w.pod.Metadata.Name) }

func (w *podWorker) nodeIP() string {
	for _, n := range nodes {
		if n.name == w.pod.Spec.NodeName {
			return n.ip
		}
	}
	return ""
}

// publishHostPorts gives the node's address to a server with host ports. The scheduler puts at most one such pod on a node.
func (w *podWorker) publishHostPorts() error {
	for _, port := range w.pod.Spec.Containers[0].Ports {
		if port.HostPort == 8300 {
			// The MAC address belongs to the node too. Otherwise ARP caches would lead to a replaced pod for up to a minute.
			mac := append(net.HardwareAddr{2, 0}, net.ParseIP(w.nodeIP()).To4()...)
			return w.sandbox.do(func() error {
				return runIP("link set eth0 address "+mac.String(), "address add "+w.nodeIP()+"/32 dev eth0")
			})
		}
	}
	return nil
}
