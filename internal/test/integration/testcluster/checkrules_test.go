package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

// A checkHome is a place where a check of the service "db" can be registered.
type checkHome struct {
	name, config string
	ttl          bool // the test sends heartbeats; otherwise the check is an HTTP check
	external     bool
}

const clusterHomeConfig = externalConfig + `cluster_registration { enabled = true }`

var checkHomes = []checkHome{
	{name: "agent TTL", ttl: true},
	{name: "agent HTTP"},
	{name: "cluster TTL", config: clusterHomeConfig, ttl: true},
	{name: "cluster HTTP", config: clusterHomeConfig},
	{name: "external HTTP", config: externalConfig, external: true},
}

// A ruleSubject is one check in one home. Its application reports once a second, or is asked that often.
type ruleSubject struct {
	*Cluster
	checkHome
	target *checkTarget
}

// register registers the instance. settings are further JSON fields of its check, each with a leading comma.
func (s *ruleSubject) register(settings string) {
	s.Helper()
	definition := `"HTTP": "http://` + targetAddress + `", "Interval": "1s"`
	if s.ttl {
		definition = `"TTL": "10s"`
	}
	if s.external {
		s.Leader().putOK("/v1/catalog/register", `{"Node": "ext", "Address": "192.0.2.7", "NodeMeta": {"external-node": "true"},
			"Service": {"Service": "db"}, "Check": {"CheckID": "db", "ServiceID": "db", "Definition": {`+definition+settings+`}}}`)
		return
	}
	s.Leader().putOK("/v1/agent/service/register", `{"Name": "db", "Address": "192.0.2.7", "Check": {"CheckID": "db", `+definition+settings+`}}`)
}

// report makes the application report a status and an output for some seconds.
func (s *ruleSubject) report(status, output string, seconds int) {
	code := map[string]int{catalog.Passing: http.StatusOK, catalog.Warning: http.StatusTooManyRequests, catalog.Critical: 500}[status]
	s.target.setResponse(code, output)
	for range seconds {
		if s.ttl { // fails once the instance is deregistered
			s.Leader().Request("PUT", "/v1/agent/check/update/db", fmt.Sprintf(`{"Status": %q, "Output": %q}`, status, output))
		}
		s.Sleep(time.Second)
	}
}

// expect fails unless the catalog has the check with this status, and an output that ends in suffix. It returns the output.
func (s *ruleSubject) expect(status, suffix string) string {
	s.Helper()
	checks := s.checksOf("db")
	if len(checks) != 1 || checks[0].Status != status || !strings.HasSuffix(checks[0].Output, suffix) {
		s.Fatalf("want %s with an output that ends in %q, got %+v", status, suffix, checks)
	}
	return checks[0].Output
}

func (s *ruleSubject) expectDeregistered() {
	s.Helper()
	if checks := s.checksOf("db"); len(checks) != 0 {
		s.Fatalf("still registered: %+v", checks)
	}
}

const (
	shortDeregisterMin = `check_deregister_interval_min = "1s"`
	deregisterAfter20s = `, "DeregisterCriticalServiceAfter": "20s"`
)

// checkRuleCases must hold in every home. Each starts with a check that has been passing with the output "up" for 8 s.
var checkRuleCases = []struct {
	name, config, settings string
	ttlOnly                bool
	run                    func(s *ruleSubject)
}{
	{name: "expiry quotes the last output and starts the countdown", ttlOnly: true, settings: deregisterAfter20s, run: func(s *ruleSubject) {
		s.report(catalog.Passing, "last", 1)
		s.Sleep(8 * time.Second)
		s.expect(catalog.Passing, "")
		s.Sleep(3 * time.Second)
		s.expect(catalog.Critical, "TTL expired (last output before timeout follows): last")
		s.Sleep(16 * time.Second)
		s.expect(catalog.Critical, "")
		s.Sleep(5 * time.Second)
		s.expectDeregistered()
	}},
	{name: "registering again restarts the TTL", ttlOnly: true, run: func(s *ruleSubject) {
		s.Sleep(7 * time.Second)
		s.register("")
		s.Sleep(9 * time.Second)
		s.expect(catalog.Passing, "up")
	}},
	{name: "a warning ends the countdown", settings: deregisterAfter20s, run: func(s *ruleSubject) {
		s.report(catalog.Critical, "down", 15)
		s.report(catalog.Warning, "slow", 3)
		s.report(catalog.Critical, "down", 18)
		s.expect(catalog.Critical, "down")
		s.report(catalog.Critical, "down", 6)
		s.expectDeregistered()
	}},
	{name: "registering again restarts the countdown", settings: deregisterAfter20s, run: func(s *ruleSubject) {
		s.report(catalog.Critical, "down", 15)
		s.register(deregisterAfter20s)
		s.report(catalog.Critical, "down", 18)
		s.expect(catalog.Critical, "down")
		s.report(catalog.Critical, "down", 6)
		s.expectDeregistered()
	}},
	{name: "the countdown has a minimum", config: `check_deregister_interval_min = "30s"`, settings: deregisterAfter20s, run: func(s *ruleSubject) {
		s.report(catalog.Critical, "down", 28)
		s.expect(catalog.Critical, "down")
		s.report(catalog.Critical, "down", 6)
		s.expectDeregistered()
	}},
	{name: "output alone is deferred", config: `check_update_interval = "20s"`, run: func(s *ruleSubject) {
		s.report(catalog.Passing, "busy", 8) // an agent defers for at least half the interval
		s.expect(catalog.Passing, "up")
		s.report(catalog.Passing, "busier", 25)
		s.expect(catalog.Passing, "busier")
		s.report(catalog.Passing, "idle", 2)
		s.report(catalog.Warning, "slow", 3)
		s.expect(catalog.Warning, "slow")
	}},
	{name: "only agent TTL raises the output limit", config: `check_output_max_size = 10`, settings: `, "OutputMaxSize": 100`, run: func(s *ruleSubject) {
		s.report(catalog.Warning, strings.Repeat("#", 50), 3)
		want := 10
		if s.checkHome.name == "agent TTL" {
			want = 50
		}
		if output := s.expect(catalog.Warning, ""); strings.Count(output, "#") != want {
			s.Errorf("got %q", output)
		}
	}},
	{name: "output is discarded", config: `discard_check_output = true`, run: func(s *ruleSubject) {
		if s.ttl {
			s.Sleep(12 * time.Second)
		} else {
			s.report(catalog.Critical, "down", 3)
		}
		if output := s.expect(catalog.Critical, ""); output != "" {
			s.Errorf("got %q", output)
		}
	}},
}

func TestCheckRulesHoldInEveryHome(t *testing.T) {
	t.Parallel()
	for _, rule := range checkRuleCases {
		for _, home := range checkHomes {
			if rule.ttlOnly && !home.ttl {
				continue
			}
			t.Run(rule.name+"/"+home.name, func(t *testing.T) {
				Run(t, 1, 0, home.config+"\n"+shortDeregisterMin+"\n"+rule.config, func(c *Cluster) {
					s := &ruleSubject{Cluster: c, checkHome: home, target: c.startCheckTarget()}
					defer s.target.Close()
					s.target.setResponse(http.StatusOK, "up")
					s.register(rule.settings)
					s.report(catalog.Passing, "up", 8)
					s.expect(catalog.Passing, "")
					rule.run(s)
				})
			})
		}
	}
}

func TestFirstOutputIsWrittenInEveryHome(t *testing.T) {
	t.Parallel()
	for _, home := range checkHomes {
		t.Run(home.name, func(t *testing.T) {
			Run(t, 1, 0, home.config, func(c *Cluster) {
				s := &ruleSubject{Cluster: c, checkHome: home, target: c.startCheckTarget()}
				defer s.target.Close()
				s.target.setResponse(http.StatusInternalServerError, "down")
				s.register("")
				s.report(catalog.Critical, "down", 8)
				s.expect(catalog.Critical, "down")
			})
		})
	}
}
