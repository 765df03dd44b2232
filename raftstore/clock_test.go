package raftstore

import (
	"strings"
	"testing"
	"time"
)

func TestCompareClocks(t *testing.T) {
	sent := time.Unix(1e9, 0)
	received := sent.Add(10 * time.Second)
	for offset, want := range map[int]string{-31: "31s behind", -30: "", 0: "", 40: "", 41: "31s ahead"} {
		err := compareClocks(sent.Add(time.Duration(offset)*time.Second).UnixMilli(), sent, received)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("at an offset of %d s, got %v, want %q", offset, err, want)
		}
	}
	if err := compareClocks(0, sent, received); err != nil {
		t.Errorf("for a server that sends no time, got %v", err)
	}
}
