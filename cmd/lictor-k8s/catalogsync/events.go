package catalogsync

import (
	"context"
	"log/slog"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"lictor/internal/foundation/retry"
)

// The reasons of Events.
const (
	reasonInvalid = "InvalidAnnotation"
	reasonRefused = "RegistrationRefused"
)

const (
	maxQueuedEvents = 256
	maxEventMessage = 1024 // bytes
	eventPause      = 100 * time.Millisecond
	// eventRepeat is shorter than the hour for which Kubernetes retains an Event by default.
	eventRepeat = 30 * time.Minute
)

// A recorder creates Events in the background, at a limited rate.
type recorder struct {
	kube  *kube
	log   *slog.Logger
	queue chan *corev1.Event
}

func newRecorder(k *kube, log *slog.Logger) *recorder {
	return &recorder{kube: k, log: log, queue: make(chan *corev1.Event, maxQueuedEvents)}
}

// warn logs a problem and queues an Event for it. It returns false, and does neither, if the queue is full.
func (r *recorder) warn(s *service, reason, message string) bool {
	message = strings.ToValidUTF8(message[:min(len(message), maxEventMessage)], "")
	now := metav1.Now()
	event := &corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{Namespace: s.Namespace, GenerateName: s.Name + "-"},
		InvolvedObject: corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: s.Namespace, Name: s.Name, UID: s.uid},
		Type:           corev1.EventTypeWarning, Reason: reason, Message: message,
		Source: corev1.EventSource{Component: "lictor-k8s-sync"}, FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}
	select {
	case r.queue <- event:
		r.log.Warn("failed to sync Service", "service", s.key.String(), "reason", reason, "error", message)
		return true
	default:
		return false
	}
}

func (r *recorder) run(ctx context.Context) {
	for retry.Sleep(ctx, eventPause) == nil {
		select {
		case <-ctx.Done():
		case event := <-r.queue:
			err := r.kube.core.Post().Namespace(event.Namespace).Resource("events").Body(event).Timeout(kubeTimeout).Do(ctx).Error()
			if err != nil && ctx.Err() == nil {
				r.log.Warn("failed to create Event", "service", event.Namespace+"/"+event.InvolvedObject.Name, "error", err)
			}
		}
	}
}

// A reported is the last Event of one reason for one Service.
type reported struct {
	message string
	at      time.Time
}

// report creates an Event unless it would repeat a recent one. An empty message means that the problem is gone.
func (r *recorder) report(last *reported, s *service, reason, message string) {
	switch {
	case message == "" || s == nil:
		*last = reported{}
	case message == last.message && time.Since(last.at) < eventRepeat:
	case r.warn(s, reason, message):
		*last = reported{message, time.Now()}
	}
}
