//go:build e2e && linux

package envoy

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// The proxies keep running. Their listeners may change, so the test uses Envoy's long drain time.
func TestUpgradeAndRollback(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{binary: proccluster.PreviousBinary()}, d)
		l := startRequests(t, s.web.dial)
		other := s.native("other", s.services)
		for _, binary := range []string{proccluster.Binary(), proccluster.PreviousBinary()} {
			s.allow("web", "other")
			awaitAllowed(t, other, allProtocols()...)
			s.awaitRenewal(func() { s.replaceAgent(binary) }, anyRenewal)
			awaitAllowed(t, other, allProtocols()...)
			l.runFor(shortDrain)
			s.allow("web")
			awaitDenied(t, other, allProtocols()...)
			l.runFor(0)
		}
	})
}

// replaceAgent kills the agent. It first waits for the saved check statuses, without which the instances would start as critical.
func (m *mesh) replaceAgent(binary string) {
	m.t.Helper()
	eventually(m.t, "the agent has saved that its checks pass", proccluster.True(func() bool {
		saved, err := os.ReadFile(filepath.Join(m.WorkDir, "data", "check-status.json"))
		return err == nil && strings.Contains(string(saved), `"passing"`) && !strings.Contains(string(saved), `"critical"`)
	}))
	must(m.t, m.RestartWith(binary))
	must(m.t, m.WaitReady())
}

// Dashboards and alerts must keep working, also after Envoy has restarted with this build's bootstrap.
func TestMetricNamesStay(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{binary: proccluster.PreviousBinary()}, d)
		before := s.usedMetrics()
		s.replaceAgent(proccluster.Binary())
		for _, e := range s.proxies {
			must(t, e.RestartWith(proccluster.Binary()))
			must(t, e.WaitReady())
		}
		after := s.usedMetrics()
		for _, name := range slices.Sorted(maps.Keys(before)) {
			value, exists := after[name]
			stoppedCounting := isRBACResult(name) && before[name] > 0 && value == 0
			if !exists || stoppedCounting {
				t.Errorf("%s is gone, or no longer counts", name)
			}
		}
	})
}

func isRBACResult(name string) bool {
	return strings.HasSuffix(name, "rbac.allowed") || strings.HasSuffix(name, "rbac.denied")
}

// usedMetrics sends allowed and denied traffic, and returns the listener, filter and cluster metrics of all proxies.
func (s scene) usedMetrics() map[string]uint64 {
	s.t.Helper()
	awaitAllowed(s.t, s.web.dial, allProtocols()...)
	awaitAllowed(s.t, s.native("web", s.services), tcpStream()) // counts TLS 1.3, which sidecars do not use
	awaitDenied(s.t, s.native("other", s.services), allProtocols()...)
	// Envoy creates these when a status or failure first occurs, which depends on how soon the instances were healthy.
	occasional := regexp.MustCompile(`\.upstream_rq_(5\d\d|5xx)$|\.(internal|external)\.upstream_rq_|\.grpc\..*\.(14|failure)$`)
	all := map[string]uint64{}
	for _, e := range s.proxies {
		stats, err := e.Stats(`^(listener|cluster|http|tcp)\.|rbac\.`)
		must(s.t, err)
		for name, value := range stats {
			if !occasional.MatchString(name) {
				all[e.Name+": "+name] = value
			}
		}
	}
	if !slices.ContainsFunc(slices.Collect(maps.Keys(all)), isRBACResult) {
		s.t.Fatal("found no RBAC counter")
	}
	return all
}
