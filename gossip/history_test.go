package gossip

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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

func TestLastContactWithFormerCluster(t *testing.T) {
	for quiet, want := range map[time.Duration]time.Duration{5 * time.Second: 5 * time.Second, time.Hour: maxFailureDetection} {
		synctest.Test(t, func(t *testing.T) {
			var h, loaded clusterHistory
			h.load(&Config{}, "cluster-lost: damaged\n")
			h.observe("old", []string{simAddr(1).String()})
			time.Sleep(time.Hour)
			h.notePacket(simAddr(1), time.Now())
			time.Sleep(quiet)
			h.notePacket(simAddr(2), time.Now()) // not a server
			h.rpcFails.Store(new(func() bool { return true }))
			h.notePacket(simAddr(1), time.Now()) // a new server at that address
			h.observe("", nil)
			h.observe("new", []string{simAddr(3).String()})
			loaded.load(&Config{}, h.encode())
			if got := time.Since(loaded.former()[0].lastContact); got != want {
				t.Errorf("the last contact was %s ago, want %s", got, want)
			}
			if h.replace("old", "another") || len(h.former()) != 1 {
				t.Error("a cluster that the agent is not in replaced its former one")
			}
		})
	}
}
