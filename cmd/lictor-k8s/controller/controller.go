// Package controller implements "lictor-k8s controller", which the Helm chart runs beside the servers. It generates the cluster's
// Secrets, renews its certificates, creates its ACL tokens, and replaces outdated server pods without losing the quorum.
//
// Secrets are generated here because a template cannot see existing ones under "helm template" or Argo CD, and would replace them.
// Rollouts are done here because the StatefulSet controller deletes a pod even if another is down, and ignores disruption budgets.
package controller

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

const (
	busyInterval = time.Second
	idleInterval = 5 * time.Second
)

// config is the file that the chart writes.
type config struct {
	StatefulSet string
	Checksum    string // of the StatefulSet that belongs to this revision of the chart
	Port        int    // of the servers' HTTP API

	ServerName string // in the servers' certificate; empty without TLS
	CASecret   string // holds the ca.crt that verifies the servers

	Credentials    string // the Secret to generate
	ExistingSecret string // supplies the rootKeys, if set
	PublicCASecret string // gets a copy of the ca.crt, if set
	Certificates   []certificate
	Consumers      []consumer
	Policies       map[string]json.RawMessage // ACL rules by token name
}

// A controller is used by one goroutine.
type controller struct {
	config
	kube *kube
	log  *slog.Logger

	nodeIDs map[types.UID]string // by pod

	ca           []byte          // the certificates that transport trusts
	transport    *http.Transport // to the servers
	tokensSynced time.Time
}

// Run runs the controller until ctx is canceled. It must run in a pod.
func Run(ctx context.Context, args []string, log *slog.Logger) error {
	flags := flag.NewFlagSet("lictor-k8s controller", flag.ContinueOnError)
	path := flags.String("config", "", "The configuration `file`, which the Helm chart writes.")
	listen := flags.String("listen", ":8080", "The `address` of the readiness endpoint, /ready.")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *path == "" || flags.NArg() > 0 {
		return errors.New("usage: lictor-k8s controller -config=FILE")
	}
	cfg, err := readConfig(*path)
	if err != nil {
		return err
	}
	api, err := inCluster()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	var ready atomic.Bool
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if !ready.Load() {
			http.Error(w, "the servers are not up to date and ready: see the controller's log", http.StatusServiceUnavailable)
		}
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(listener) // until Close
	defer server.Close()

	c := &controller{config: cfg, kube: api, log: log}
	c.loop(ctx, &ready)
	return nil
}

func readConfig(path string) (config, error) {
	var cfg config
	data, err := os.ReadFile(path)
	if err != nil {
		return cfg, err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&cfg); err != nil {
		return cfg, fmt.Errorf("parse %s: %w", path, err)
	}
	return cfg, nil
}

// loop reconciles until ctx is canceled, and logs each change of the outcome.
func (c *controller) loop(ctx context.Context, ready *atomic.Bool) {
	lastReason := ""
	for {
		err := c.reconcile(ctx)
		wasReady := ready.Swap(err == nil)
		interval := idleInterval
		if err != nil {
			interval = busyInterval
			if err.Error() != lastReason && ctx.Err() == nil {
				c.log.Warn("cluster is not ready", "reason", err)
			}
			lastReason = err.Error()
		} else if !wasReady {
			c.log.Info("all servers are up to date and ready")
			lastReason = ""
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}
