//go:build e2e && linux

package calendar

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

// An object is a JSON object.
type object = map[string]any

// A site is the network of one test, with its hosts and clusters. Only the test's goroutine uses it.
type site struct {
	t        *testing.T
	router   *namespace // has the bridge "lan"
	hosts    []*host
	clusters []*cluster
	admin    *host         // the operator's machine, which runs no agent
	offset   time.Duration // how far the site's true time is ahead of the real time
	dnsFile  string        // /etc/hosts of every host
}

// newSite makes the test parallel, and returns a site without clusters. Its time starts at the real time plus offset.
func newSite(t *testing.T, offset time.Duration) *site {
	t.Parallel()
	s := &site{t: t, router: newNamespace(t, "router", "ip link add lan up type bridge"), offset: offset, dnsFile: filepath.Join(t.TempDir(), "hosts")}
	s.publishDNS()
	s.admin = s.newHost("admin", "10.255.0.1")
	return s
}

// now returns the site's true time.
func (s *site) now() time.Time { return time.Now().Round(0).Add(s.offset) }

// publishDNS points the DNS name of each cluster at its servers.
func (s *site) publishDNS() {
	records := "127.0.0.1 localhost\n"
	for _, c := range s.clusters {
		for _, h := range c.servers {
			records += h.addr + " " + c.dnsName() + "\n"
		}
	}
	s.must(os.WriteFile(s.dnsFile, []byte(records), 0o644))
}

func (s *site) must(err error) {
	s.t.Helper()
	proccluster.Must(s.t, err)
}

// eventually waits two minutes for a condition. It polls slowly, because many tests wait at once.
func (s *site) eventually(description string, condition func() error) {
	s.t.Helper()
	proccluster.Eventually(s.t, description, proccluster.Every(pollInterval, condition))
}

const pollInterval = 500 * time.Millisecond

// expect returns an error unless ok is true.
func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
