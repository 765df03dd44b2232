package gossip

import (
	"fmt"
	"strings"
	"testing"
)

func TestClusterHistory(t *testing.T) {
	var h clusterHistory
	h.load(&Config{RetryJoin: []string{"a", "secret"}}, "cluster: damaged\n")
	for i := range 1000 {
		h.record(fmt.Sprint(i/100), []string{simAddr(i).String()})
	}
	if former := h.former(); len(former) != maxHistoryClusters-1 || len(former[0].servers) != maxHistoryServers {
		t.Errorf("the limits do not apply: %v", former)
	}
	h.record("7", nil)
	if former := h.former(); len(former) != 1 || former[0].id != "6" {
		t.Errorf("after a return, the former clusters are %v", former)
	}
	if strings.Contains(h.encode(), "secret") {
		t.Error("retry_join is persisted in plaintext")
	}
	for retryJoin, want := range map[string]string{"secret a": h.encode(), "a": ""} {
		var loaded clusterHistory
		loaded.load(&Config{RetryJoin: strings.Fields(retryJoin)}, h.encode())
		if got := loaded.encode(); got != want {
			t.Errorf("with retry_join %q, loaded %q, want %q", retryJoin, got, want)
		}
	}
}
