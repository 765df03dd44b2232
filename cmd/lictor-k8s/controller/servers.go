package controller

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/sys/httptransport"
)

const (
	checksumAnnotation = "lictor/checksum"
	revisionLabel      = "controller-revision-hash"
	probeTimeout       = 3 * time.Second
)

// statefulSet is the part of a StatefulSet that the controller reads.
type statefulSet struct {
	Metadata metav1.ObjectMeta
	Spec     struct{ Replicas int }
	Status   struct {
		ObservedGeneration int64
		UpdateRevision     string
		Replicas           int // includes terminating pods
	}
}

func (s statefulSet) podName(ordinal int) string {
	return s.Metadata.Name + "-" + strconv.Itoa(ordinal)
}

// A server is the observed state of one pod. For a missing pod, only name is set.
type server struct {
	name     string
	uid      types.UID
	ip       string
	hostIP   string // the server advertises this instead of ip if it has host ports
	labels   map[string]string
	outdated bool // needs replacing, and is not yet terminating
	running  bool // may take part in Raft
	voting   bool // has just reported that it is a voter and has caught up
	ready    bool // voting, and Kubernetes also considers it ready
	isolated bool // Kubernetes considers it ready, but it is not voting
	leader   bool
	peers    int   // size of the Raft configuration, if voting
	problem  error // why the server is not voting, if it was queried
}

func (c *controller) readStatefulSet(ctx context.Context) (statefulSet, error) {
	var set statefulSet
	if err := c.kube.get(ctx, "statefulsets/"+c.StatefulSet, &set); err != nil {
		return set, err
	}
	// Helm may start this pod before it updates the StatefulSet, and the previous controller may still run afterwards.
	if set.Metadata.Annotations[checksumAnnotation] != c.Checksum {
		return set, errors.New("the StatefulSet and the controller are from different revisions of the chart")
	}
	if set.Status.ObservedGeneration < set.Metadata.Generation {
		return set, errors.New("waiting for Kubernetes to process the StatefulSet")
	}
	return set, nil
}

// observe reads each pod and queries its server, because a pod's Ready condition can outlast the server by a minute.
func (c *controller) observe(ctx context.Context, set statefulSet) ([]server, error) {
	servers := make([]server, set.Spec.Replicas)
	errs := make([]error, len(servers))
	var wg sync.WaitGroup
	for i := range servers {
		wg.Go(func() { servers[i], errs[i] = c.observePod(ctx, set.podName(i), set.Status.UpdateRevision) })
	}
	wg.Wait()
	return servers, errors.Join(errs...)
}

func (c *controller) observePod(ctx context.Context, name, revision string) (server, error) {
	s := server{name: name}
	var pod corev1.Pod
	err := c.kube.get(ctx, "pods/"+name, &pod)
	if errors.Is(err, errNotFound) || pod.DeletionTimestamp != nil {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	s.uid, s.ip, s.hostIP, s.labels = pod.UID, pod.Status.PodIP, pod.Status.HostIP, pod.Labels
	s.outdated = pod.Labels[revisionLabel] != revision
	stopped := slices.ContainsFunc(pod.Status.ContainerStatuses, func(status corev1.ContainerStatus) bool {
		return status.Name == "lictor" && status.State.Running == nil
	})
	s.running = pod.Status.Phase != corev1.PodPending && !stopped
	if s.ip != "" {
		c.probe(ctx, &s)
	}
	podReady := slices.ContainsFunc(pod.Status.Conditions, func(condition corev1.PodCondition) bool {
		return condition.Type == corev1.PodReady && condition.Status == corev1.ConditionTrue
	})
	s.ready, s.isolated = podReady && s.voting, podReady && !s.voting
	return s, nil
}

// probe fills in the server's view of Raft. These endpoints need no token.
func (c *controller) probe(ctx context.Context, s *server) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	api, err := c.connect(*s, "")
	if err != nil {
		s.problem = err
		return
	}
	var leader string
	var peers []string
	s.problem = api.Get(ctx, "/v1/agent/ready", url.Values{"voter": {""}}, nil)
	if s.problem == nil {
		s.problem = errors.Join(api.Get(ctx, "/v1/status/leader", nil, &leader), api.Get(ctx, "/v1/status/peers", nil, &peers))
	}
	if s.problem != nil {
		return
	}
	leaderIP, _, _ := net.SplitHostPort(leader) // empty without a leader
	s.leader = leaderIP != "" && (leaderIP == s.ip || leaderIP == s.hostIP)
	s.running, s.voting, s.peers = true, true, len(peers)
}

func (c *controller) connect(s server, token string) (*apiclient.Client, error) {
	address := net.JoinHostPort(s.ip, strconv.Itoa(c.Port))
	return apiclient.New(apiclient.Config{Address: address, Secure: c.ServerName != "", Token: token, Transport: c.transport})
}

// loadCA updates the transport if the servers' CA has changed. The Secret cannot be mounted, because this pod creates it.
func (c *controller) loadCA(ctx context.Context) error {
	var secret corev1.Secret
	if c.CASecret != "" {
		if err := c.kube.get(ctx, "secrets/"+c.CASecret, &secret); err != nil {
			return err
		}
	}
	ca := secret.Data[caCertKey]
	if c.transport != nil && bytes.Equal(ca, c.ca) {
		return nil
	}
	roots := x509.NewCertPool()
	if c.CASecret != "" && !roots.AppendCertsFromPEM(ca) {
		return fmt.Errorf("secret %s has no certificate in %s", c.CASecret, caCertKey)
	}
	c.ca = ca
	c.transport = httptransport.New(httptransport.Config{Timeout: time.Minute, KeepAlive: true, TLS: &tls.Config{RootCAs: roots, ServerName: c.ServerName}})
	c.transport.IdleConnTimeout = time.Minute
	return nil
}
