package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

const never = 24 * time.Hour

// A federatingServer is a new server of dc1 behind mesh gateways. It lists a live server of dc2 once a join has reached s2.dc2,
// or the datacenters have reconnected by themselves. The server s1.dc2 is down.
type federatingServer struct {
	started                   time.Time
	routedAfter, unaidedAfter time.Duration
	misrouted                 bool // joins succeed, but reach a local server with the same address
	joined                    bool
	joins                     []string
}

func (s *federatingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if member, ok := strings.CutPrefix(r.URL.RequestURI(), "/v1/agent/join/"); ok {
		s.joins = append(s.joins, member)
		if member == "s2.dc2/10.0.0.2:8302?wan=1" && time.Since(s.started) >= s.routedAfter {
			s.joined = true
		} else if !s.misrouted {
			time.Sleep(10 * time.Second)
			w.WriteHeader(http.StatusInternalServerError)
			fmt.Fprint(w, "no route")
		}
		return w.Result(), nil
	}
	status := 4 // failed
	if s.joined || time.Since(s.started) >= s.unaidedAfter {
		status = 1
	}
	fmt.Fprintf(w, `[{"Status":1,"Tags":{"role":"consul","dc":"dc1"}},{"Status":%d,"Tags":{"role":"consul","dc":"dc2"}}]`, status)
	return w.Result(), nil
}

func TestCutoverJoinsThroughGateways(t *testing.T) {
	named := []string{"s1.dc2/10.0.0.1:8302", "s2.dc2/10.0.0.2:8302"}
	unnamed := []string{"10.0.0.1:8302", "10.0.0.2:8302"} // as 0.10.0 recorded them
	const remedy = "lictor join -wan NODE.DC/ADDRESS"
	for name, tc := range map[string]struct {
		primary string
		peers   []string
		server  federatingServer
		joins   bool
		failure string
	}{
		"primary":                {"dc1", named, federatingServer{unaidedAfter: never}, true, ""},
		"slow gateways":          {"dc1", named, federatingServer{routedAfter: time.Minute, unaidedAfter: never}, true, ""},
		"secondary reconnects":   {"dc1", named, federatingServer{routedAfter: never, unaidedAfter: 90 * time.Second}, true, ""},
		"no route":               {"dc1", named, federatingServer{routedAfter: never, unaidedAfter: never}, true, "no route"},
		"misrouted":              {"dc1", named, federatingServer{routedAfter: never, unaidedAfter: never, misrouted: true}, true, remedy},
		"secondary":              {"dc2", named, federatingServer{routedAfter: never, unaidedAfter: time.Minute}, false, ""},
		"secondary stays out":    {"dc2", named, federatingServer{unaidedAfter: never}, false, remedy},
		"0.10.0, joined by hand": {"dc1", unnamed, federatingServer{unaidedAfter: time.Minute}, false, ""},
		"0.10.0, not joined":     {"dc1", unnamed, federatingServer{unaidedAfter: never}, false, remedy},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &cutover{console: &cli.Console{Out: io.Discard}, timeout: 2 * time.Minute, journal: journal{dir: t.TempDir()}}
			peers, _ := json.Marshal(tc.peers)
			saved := fmt.Appendf(nil, `{"Settings": {"Datacenter": "dc1"}, "WANPeers": %s, "Primary": %q, "WANGateways": true}`, peers, tc.primary)
			if err := errors.Join(os.WriteFile(c.journal.path(journalFile), saved, 0o600), c.journal.load(nil)); err != nil {
				t.Fatal(err)
			}
			tc.server.started = time.Now()
			servers := slices.Repeat([]federatingServer{tc.server}, 3)
			for i := range servers {
				client, err := apiclient.New(apiclient.Config{Transport: &servers[i]})
				if err != nil {
					t.Fatal(err)
				}
				c.to = append(c.to, &serverAPI{Client: client})
			}
			if err := joinWAN(t.Context(), c); err != nil || len(servers[0].joins) > 0 {
				t.Errorf("%s: before the clients, joinWAN joined %q and returned %v", name, servers[0].joins, err)
			}
			err := awaitGatewayFederation(t.Context(), c)
			if (err != nil) != (tc.failure != "") || !strings.Contains(fmt.Sprint(err), tc.failure) {
				t.Errorf("%s: got the error %v, want %q", name, err, tc.failure)
			}
			for i, s := range servers {
				if (i == 0 || err == nil) && (len(s.joins) > 0) != tc.joins {
					t.Errorf("%s: server %d joined %q", name, i, s.joins)
				}
			}
		})
	}
}
