package cluster

import (
	"strings"
	"testing"
	"time"

	"lictor/internal/acl"
	"lictor/internal/enrollment"
)

func TestStatusWarnings(t *testing.T) {
	now := time.Now()
	in := func(days time.Duration) acl.Timestamp { return acl.TimestampOf(now.Add(days * 24 * time.Hour)) }
	for want, change := range map[string]func(*enrollment.Status){
		"":                    func(s *enrollment.Status) { s.Hosts[0].NotAfter, s.Hosts[0].Status = in(-1), "left" },
		"and has 2":           func(s *enrollment.Status) { s.Voters = 2 },
		`overdue on ["web"]`:  func(s *enrollment.Status) { s.Hosts[0].NotAfter = in(9) },
		`["db"] are not`:      func(s *enrollment.Status) { s.Unenrolled = []string{"db"} },
		"rotate-ca finish":    func(s *enrollment.Status) { s.Rotation = enrollment.StepSwitch },
		`not reached ["web"]`: func(s *enrollment.Status) { s.Rotation, s.Hosts[0].Current = enrollment.StepTrust, false },
		"the CA expires":      func(s *enrollment.Status) { s.CANotAfter = in(300) },
	} {
		web := enrollment.HostStatus{Host: enrollment.Host{Node: "web", NotAfter: in(15)}, Status: "alive", Current: true}
		status := enrollment.Status{CertificateLifetime: "720h", CANotAfter: in(3000), Voters: 3, Hosts: []enrollment.HostStatus{web}}
		change(&status)
		if got := strings.Join(statusWarnings(status, now), "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSyncErrorsShareOneLine(t *testing.T) {
	got := federationWarnings(enrollment.Status{SyncError: "a: refused\nb: refused"})
	if len(got) != 1 || !strings.HasSuffix(got[0], "a: refused; b: refused") {
		t.Errorf("got %q", got)
	}
}
