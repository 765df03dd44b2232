package testcluster

import (
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"testing"
)

func TestRecursiveDeleteLogsTheIndexBeforeIt(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, _, _ string) {
		n := c.Leader()
		for round := range 6 {
			prefix := fmt.Sprint("app", round, "/")
			n.putOK("/v1/kv/"+prefix+"a", "v")
			var writers sync.WaitGroup
			for i := range 8 {
				writers.Go(func() { n.Request("PUT", fmt.Sprint("/v1/kv/other/", round, "/", i), "v") })
			}
			if round%2 == 0 {
				n.expectResponse("DELETE /v1/kv/"+prefix+"?recurse", "", 200, "true")
			} else {
				n.putOK("/v1/txn", `[{"KV": {"Verb": "delete-tree", "Key": "`+prefix+`"}}]`)
			}
			writers.Wait()
			deleted, _ := strconv.Atoi(n.Request("GET", "/v1/kv/"+prefix+"?recurse", "").Header.Get("X-Consul-Index"))
			want := fmt.Sprintf("prefix=%s previous_index=%d count=1 ", prefix, deleted-1)
			if !regexp.MustCompile(want).MatchString(n.log.String()) {
				t.Errorf("the leader did not log %q", want)
			}
		}
	})
}

func TestLossOfKVHistoryIsLogged(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, accessor, withToken string) {
		n := c.Node("c1")
		n.putOK("/v1/kv-history/settings/app/", "")
		for i := range 12 {
			n.putOK(fmt.Sprint("/v1/kv/app/", i%4), fmt.Sprint(i))
		}
		n.expectResponse("DELETE /v1/kv-history/revisions/app/0?"+withToken, "", 200, "")
		n.expectResponse("DELETE /v1/kv-history/revisions/app/1?recurse&"+withToken, "", 200, "")
		n.putOK("/v1/kv-history/settings/app/?"+withToken, `{"MaxRevisions": 2}`)
		n.expectResponse("DELETE /v1/kv-history/settings/app/?"+withToken, "", 200, "")
		for _, want := range []string{"purged KV history: key=app/0 count=3", "purged KV history: prefix=app/1 count=3",
			"lowered the limits of KV history: prefix=app/ count=2", "disabled KV history: prefix=app/ count=4"} {
			if !regexp.MustCompile(want + " accessor=" + accessor + " source=192.0.2.1").MatchString(c.Leader().log.String()) {
				t.Errorf("the leader did not log %q", want)
			}
		}
	})
}

func TestLoweringIsNotLoggedForAConcurrentRequest(t *testing.T) {
	t.Parallel()
	runWithDeployToken(t, func(c *Cluster, accessor, withToken string) {
		n := c.Leader()
		n.putOK("/v1/kv-history/settings/app/", "")
		for i := range 5 {
			n.putOK("/v1/kv/app/a", fmt.Sprint(i))
		}
		var requests sync.WaitGroup
		for i := range 9 {
			query, limit := "", 1 // refused, after waiting for earlier requests
			if i == 4 {
				query, limit = withToken, 2
			}
			requests.Go(func() {
				n.Request("PUT", "/v1/kv-history/settings/app/?"+query, fmt.Sprintf(`{"MaxRevisions": %d}`, limit))
			})
		}
		requests.Wait()
		got := regexp.MustCompile(`lowered the limits of KV history: .* accessor=\S+`).FindAllString(n.log.String(), -1)
		if want := "lowered the limits of KV history: prefix=app/ count=3 accessor=" + accessor; len(got) != 1 || got[0] != want {
			t.Errorf("the leader logged %q, want only %q", got, want)
		}
	})
}
