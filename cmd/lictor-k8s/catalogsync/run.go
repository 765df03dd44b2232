// Package catalogsync implements `lictor-k8s sync`, which registers Kubernetes Services in the catalog through the HTTP API.
// DESIGN.md explains the parts and their safety rules.
package catalogsync

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/google/uuid"

	"lictor/internal/foundation/retry"
)

// A syncer holds the parts of one replica.
type syncer struct {
	*options
	log    *slog.Logger
	agent  *agent
	kube   *kube
	source *source
	events *recorder
	status *status
	// identity distinguishes this process from other replicas, and from earlier processes of the same pod.
	identity string
}

// Run runs the command until ctx ends. It writes logs and help to out.
func Run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parseOptions(args, out)
	if err != nil {
		return err
	}
	s, err := newSyncer(o, out)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", o.listen)
	if err != nil {
		return fmt.Errorf("-listen: %w", err)
	}
	server := &http.Server{Handler: s.status.handler(), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute}
	defer server.Close()
	go server.Serve(listener)
	s.log.Info("catalog sync started", "node", o.node, "listen", listener.Addr().String())

	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { s.source.run(ctx) })
	tasks.Go(func() { s.events.run(ctx) })
	s.identifyCluster(ctx)
	s.campaign(ctx)
	return nil
}

func newSyncer(o *options, out io.Writer) (*syncer, error) {
	logOptions := &slog.HandlerOptions{Level: o.logLevel}
	s := &syncer{options: o, log: slog.New(slog.NewTextHandler(out, logOptions)), identity: hostname() + " " + uuid.NewString()}
	if o.logJSON {
		s.log = slog.New(slog.NewJSONHandler(out, logOptions))
	}
	var err error
	s.agent, err = newAgent(o, s.log)
	if err != nil {
		return nil, err
	}
	s.kube, err = newKube(o.kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("configure the Kubernetes client: %w", err)
	}
	s.source = newSource(s.kube, o, s.log)
	s.events = newRecorder(s.kube, s.log)
	s.status = newStatus(s.source)
	return s, nil
}

// identifyCluster sets the cluster ID, unless a flag did. It retries until it succeeds or ctx ends.
func (s *syncer) identifyCluster(ctx context.Context) {
	backoff := newBackoff(s.renewInterval())
	for s.cluster == "" && ctx.Err() == nil {
		id, err := s.kube.clusterID(ctx)
		if err != nil && ctx.Err() == nil {
			s.status.setError(err)
			s.log.Error("failed to identify the Kubernetes cluster", "error", err)
			_ = backoff.Sleep(ctx)
		}
		s.cluster = id
	}
}

func newBackoff(limit time.Duration) *retry.Backoff {
	return &retry.Backoff{Min: 100 * time.Millisecond, Max: limit, Jitter: true}
}
