//go:build e2e && linux

package kubernetes

import (
	"net/http"
	"time"
)

type containerState int

const (
	stopped containerState = iota
	runningUnready
	runningReady
)

// setStatus replaces any status that is still to be sent. It does not block, so that probes continue while the API server is down.
func (w *podWorker) setStatus(phase string, state containerState) {
	ready := state == runningReady
	status := podStatus(w.sandbox.ip, ready)
	status["phase"] = phase
	status["hostIP"] = w.nodeIP()
	c := w.pod.Spec.Containers[0]
	detail := object{"running": object{}}
	if state == stopped {
		detail = object{"waiting": object{}}
	}
	status["containerStatuses"] = []object{{"name": c.Name, "image": c.Image, "ready": ready, "restartCount": w.restarts, "state": detail}}
	select {
	case <-w.statuses:
	default:
	}
	w.statuses <- status
}

func podStatus(ip string, ready bool) object {
	condition := object{"type": "Ready", "status": "False", "lastTransitionTime": time.Now().UTC().Format(time.RFC3339)}
	if ready {
		condition["status"] = "True"
	}
	return object{"phase": "Running", "podIP": ip, "podIPs": []object{{"ip": ip}}, "conditions": []object{condition}}
}

func (w *podWorker) sendStatuses() {
	for status := range w.statuses {
		w.update(func() error {
			return w.api.patch(w.pod.path()+"/status", object{"metadata": object{"uid": w.pod.Metadata.UID}, "status": status})
		})
	}
}

// update retries a request about the pod until it succeeds, or the pod is gone or has been replaced.
func (w *podWorker) update(request func() error) {
	err := retry(pollInterval, func() error {
		err := request()
		if hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusConflict) || hasStatus(err, http.StatusUnprocessableEntity) {
			w.logf("dropped an update of the pod: %v", err)
			return nil
		}
		return err
	})
	if err != nil {
		w.logf("failed to update the pod: %v", err)
	}
}
