package agent

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"lictor/internal/snapshot/backup"
	"lictor/raftstore"
)

func (s *testAgent) recordBackupOfTomorrow() {
	last := backup.Last{Name: "tomorrow.snap", Time: time.Now().Add(24 * time.Hour).UnixNano()}
	if _, err := s.server.Raft.Apply(s.t.Context(), &backup.Note{Last: last}); err != nil {
		s.t.Fatal(err)
	}
}

func TestBackupsResumeAfterAWrongClock(t *testing.T) {
	dir := t.TempDir()
	s := start(t, t.TempDir())
	s.eventually("the cluster is finalized", func() bool { return raftstore.FinalizedFor(s.server.Raft.DB().Read(), "0.7.0") })
	s.recordBackupOfTomorrow()
	backUpTo := func(dir string) {
		s.configure(strings.Replace(backups(dir, ""), "1s", "1h", 1))
		if err := s.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	backUpTo(filepath.Join(dir, "missing"))
	s.eventually("the check reports the gap", func() bool { return strings.Contains(s.get("/v1/health/state/critical"), "is in the future") })
	age := regexp.MustCompile(`snapshot_agent.age",\s*"Value":\s*86\d{3}`)
	s.eventually("the metric reports the gap", func() bool { return age.MatchString(s.get("/v1/agent/metrics")) })
	backUpTo(dir)
	s.eventually("the check passes", func() bool {
		return strings.Contains(s.get("/v1/health/state/passing"), "The last good snapshot is consul-")
	})
	if last := backup.Newest(s.server.Raft.DB().Read()); last.When().After(time.Now()) {
		t.Errorf("the new backup is not recorded: %+v", last)
	}
}
