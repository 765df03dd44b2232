package storage

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestReadingBoltLogDoesNotKeepItResident(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(&Config{Dir: dir, Backend: BackendBolt, Log: slog.New(slog.DiscardHandler), RaftLog: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	entries, data := make([]*raft.Log, 48), make([]byte, 512<<10)
	for i := range entries {
		entries[i] = &raft.Log{Index: uint64(i + 1), Term: 1, Data: data}
	}
	if err := s.Logs.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		var got raft.Log
		if err := s.Logs.GetLog(e.Index, &got); err != nil || len(got.Data) != len(data) {
			t.Fatalf("entry %d: %d bytes, %v", e.Index, len(got.Data), err)
		}
	}
	mappings, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(filepath.Join(dir, "raft.db")) + `\n.*?Rss: +(\d+) kB`).FindSubmatch(mappings)
	if found == nil {
		t.Fatal("raft.db is not mapped")
	}
	if resident, _ := strconv.Atoi(string(found[1])); resident > 16<<10 {
		t.Errorf("%d KiB of a log of 24 MiB are resident", resident)
	}
}
