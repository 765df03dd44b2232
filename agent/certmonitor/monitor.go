// Package certmonitor reloads an agent's TLS certificates when their files change, and reports those that are invalid or expire soon.
package certmonitor

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"lictor/agent/config"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/tlsconfig"
	meshca "lictor/internal/mesh/ca"
)

const (
	pollInterval   = 5 * time.Second // poll interval for certificate files
	expiryInterval = 12 * time.Hour  // interval between expiry checks
)

// Config holds the dependencies of a Monitor. All fields are required.
type Config struct {
	Certs    *tlsconfig.Store
	Settings *config.Config        // as loaded at startup
	Current  func() *config.Config // with reloads applied
	MeshRoot func() *meshca.Root   // returns the active root on a server that has one, and otherwise nil
	Files    *abandon.Runner       // runs Read
	Tick     retry.Tick
	Log      *slog.Logger
	Problems *problem.Tracker
}

// A Monitor watches the certificates in a store. It is safe for concurrent use.
type Monitor struct {
	Config
	reloadErr atomic.Pointer[error] // why the changed certificate files were not loaded; nil or a nil error if they were
}

// New returns a Monitor. The caller starts Run.
func New(c Config) *Monitor { return &Monitor{Config: c} }

// Run reloads changed certificates and checks their expiry until ctx ends. It polls, because file notifications
// miss swapped symbolic links and network file systems.
func (m *Monitor) Run(ctx context.Context) {
	poll, expiry := time.NewTimer(m.Tick.Next(pollInterval)), time.NewTicker(expiryInterval)
	defer poll.Stop()
	defer expiry.Stop()
	var polls *abandon.Runner
	var polled *config.Config
	for {
		select {
		case <-poll.C:
			poll.Reset(m.Tick.Next(pollInterval))
			m.report()
			paths := m.Certs.Paths()
			if len(paths) == 0 {
				continue
			}
			if c := m.Current(); c != polled { // a reload has read the files, so a poll that still hangs must not block the next
				polls, polled = &abandon.Runner{Timeout: abandon.FileTimeout}, c
			}
			err := polls.Run(ctx, readStep(paths), func() error { return m.refresh(ctx) })
			if errors.Is(err, abandon.ErrTimeout) {
				m.Problems.Report(problem.CertificateReloadFailed, "file system", err)
			} else if err == nil {
				m.Problems.Report(problem.CertificateReloadFailed, "file system", nil)
			}
		case <-expiry.C:
			m.Check()
		case <-ctx.Done():
			return
		}
	}
}

// refresh reloads changed certificates and reports the outcome. It may finish after it was abandoned, so that a very slow mount
// still delivers them.
func (m *Monitor) refresh(ctx context.Context) error {
	switch changed, err := m.Certs.Refresh(); {
	case ctx.Err() != nil:
	case err != nil:
		m.reloadErr.Store(&err)
		m.Problems.Report(problem.CertificateReloadFailed, "", err)
	case changed:
		m.reloadErr.Store(new(error))
		m.Log.Info("reloaded TLS certificates")
		m.Check()
	}
	return nil
}

// Read reads the TLS files for a reload. It abandons a read that hangs.
func (m *Monitor) Read(ctx context.Context, c tlsconfig.Config) (*tlsconfig.Files, error) {
	return abandon.Do(ctx, m.Files, readStep(c.Paths()), func() (*tlsconfig.Files, error) { return tlsconfig.Read(c), nil })
}

// ReloadFailed records why a reload could not install the files. The next poll reports it.
func (m *Monitor) ReloadFailed(err error) {
	if len(m.Certs.Paths()) > 0 { // otherwise no poll would end the problem
		m.reloadErr.Store(&err)
	}
}

// Reloaded records that a reload has installed the files, and checks them.
func (m *Monitor) Reloaded() {
	m.reloadErr.Store(new(error))
	m.Check()
}

func readStep(paths []string) string { return "read " + strings.Join(paths, ", ") }
