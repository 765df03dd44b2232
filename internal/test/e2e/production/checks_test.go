//go:build e2e && linux

package production

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// agents returns the addresses of the hosts on which an agent is running.
func (s *site) agents(t *testing.T) []string {
	var addrs []string
	for addr, h := range s.hosts {
		if h.agent().Running() {
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) < 4 {
		t.Fatalf("the cluster has only the agents %q", addrs)
	}
	return addrs
}

// checkAgents checks that exactly these hosts run agents and are live members, and that their certificates and tokens work.
// Each agent resolves a new service, because it could answer for an older one from its cache.
func (s *site) checkAgents(t *testing.T, addrs ...string) {
	proccluster.Must(t, sameElements(s.agents(t), addrs))
	proccluster.Eventually(t, "the agents are the live members", func() error {
		members, _ := s.shell.Run(t, "lictor members -status=alive | awk 'NR > 1 { print $2 }' | cut -d: -f1")
		return sameElements(strings.Fields(members), addrs)
	})
	for _, addr := range addrs {
		api, name := s.api(t, addr), fmt.Sprint("probe-", time.Now().UnixNano())
		// The agent registers the service with the caller's token, but deregisters it with its own.
		proccluster.Eventually(t, addr+" registers a service", func() error {
			return api.Call("PUT", "/v1/agent/service/register", map[string]string{"Name": name}, nil)
		})
		proccluster.Eventually(t, addr+" resolves its service", func() error {
			_, err := lookup(addr, name)
			return err
		})
		proccluster.Must(t, api.Call("PUT", "/v1/agent/service/deregister/"+name, nil, nil))
		proccluster.Eventually(t, addr+" deregisters its service", func() error {
			var instances []any
			if err := api.Call("GET", "/v1/catalog/service/"+name, nil, &instances); err != nil || len(instances) == 0 {
				return err
			}
			return errors.New("it is still in the catalog")
		})
	}
}

// checkPrometheus checks that Prometheus scrapes exactly the cluster's agents, and has loaded every alert of dist/monitoring.
// An alert's health is "unknown" for up to a minute, until its first evaluation.
func (s *site) checkPrometheus(t *testing.T, alertHealth ...string) {
	prometheus := proccluster.NewAPI("http://"+prometheusAddr+":9090", nil)
	var wantTargets, wantAlerts []string
	for _, addr := range s.agents(t) {
		wantTargets = append(wantTargets, "https://"+addr+":8501 dc1 up")
	}
	proccluster.Eventually(t, "Prometheus scrapes every agent", func() error {
		var targets struct {
			Data struct {
				ActiveTargets []struct {
					ScrapeURL, Health, LastError string
					Labels                       map[string]string
				}
			}
		}
		err := prometheus.Call("GET", "/api/v1/targets", nil, &targets)
		var got []string
		for _, target := range targets.Data.ActiveTargets {
			agent, _, _ := strings.Cut(target.ScrapeURL, "/v1/")
			got = append(got, agent+" "+target.Labels["dc"]+" "+target.Health+target.LastError)
		}
		return errors.Join(err, sameElements(got, wantTargets))
	})

	shipped, err := os.ReadFile(repo + "/dist/monitoring/alerts.yaml")
	proccluster.Must(t, err)
	for _, match := range regexp.MustCompile(`(?m)^\s*- alert: (\w+)`).FindAllStringSubmatch(string(shipped), -1) {
		wantAlerts = append(wantAlerts, match[1])
	}
	proccluster.Eventually(t, "Prometheus has every alert", func() error {
		var rules struct {
			Data struct {
				Groups []struct {
					Rules []struct{ Name, Health, LastError string }
				}
			}
		}
		err := prometheus.Call("GET", "/api/v1/rules?type=alert", nil, &rules)
		var got []string
		for _, group := range rules.Data.Groups {
			for _, rule := range group.Rules {
				if !slices.Contains(alertHealth, rule.Health) {
					return fmt.Errorf("the health of %s is %q: %s", rule.Name, rule.Health, rule.LastError)
				}
				got = append(got, rule.Name)
			}
		}
		return errors.Join(err, sameElements(got, wantAlerts))
	})
}

func sameElements(got, want []string) error {
	if len(want) == 0 || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		return fmt.Errorf("got %q, want %q", got, want)
	}
	return nil
}

// checkBrowser follows the walkthrough's steps for the web UI. A Chromium policy on the desktop imports the CA.
func (s *site) checkBrowser(t *testing.T) {
	desktop := startHost(t, "10.0.0.101", s.hostsFile)
	ca, err := os.ReadFile(s.caFile)
	proccluster.Must(t, err)
	certificate, _ := pem.Decode(ca)
	policy, err := json.Marshal(map[string][][]byte{"CACertificates": {certificate.Bytes}})
	proccluster.Must(t, err)
	desktop.run(t, "mkdir -p /etc/chromium/policies/managed")
	proccluster.Must(t, os.WriteFile(desktop.path("/etc/chromium/policies/managed/ca.json"), policy, 0o644))

	playwright := desktop.command("node_modules/.bin/playwright", "test", "-c", "tests/production", "--output", t.TempDir())
	playwright.Dir, err = filepath.Abs(repo + "/httpapi/ui/web")
	proccluster.Must(t, err)
	playwright.Path = filepath.Join(playwright.Dir, playwright.Path)
	playwright.Env = proccluster.Environ("HOME=/var/home", "UI_URL=https://"+serversName+":8501/ui/", "UI_TOKEN="+s.admin(t, "cat lictor-admin/ui.token"))
	_, err = playwright.Run()
	proccluster.Must(t, err)
}

// checkScheduledBackup checks that a server has written a valid snapshot, although its unit makes most of the disk read-only.
func (s *site) checkScheduledBackup(t *testing.T) {
	addrs := s.agents(t)
	proccluster.Eventually(t, "a scheduled backup exists", func() error {
		for _, addr := range addrs {
			files, _ := filepath.Glob(s.hosts[addr].path("/var/backups/lictor/*.snap")) // the pattern is valid
			if len(files) > 0 {
				_, err := proccluster.Command{Path: proccluster.Binary(), Args: []string{"snapshot", "inspect", files[0]}}.Run()
				return err
			}
		}
		return errors.New("no host has one")
	})
}

// checkBinary checks that the process of every agent runs binary.
func (s *site) checkBinary(t *testing.T, binary string) {
	for _, addr := range s.agents(t) {
		proccluster.Run(t, "cmp", binary, fmt.Sprintf("/proc/%d/exe", s.hosts[addr].agent().PID()))
	}
}

// makeLeader transfers the leadership to the server at addr, and returns its host.
func (s *site) makeLeader(t *testing.T, addr string) *host {
	id := s.admin(t, "lictor operator raft list-peers | awk '$3 == \""+addr+":8300\" { print $2 }'")
	api := s.api(t, clientAddr)
	proccluster.Eventually(t, addr+" leads", func() error {
		if s.leader(t).addr == addr {
			return nil
		}
		return errors.Join(errors.New("another server leads"), api.Call("POST", "/v1/operator/raft/transfer-leader?id="+id, nil, nil))
	})
	return s.hosts[addr]
}
