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

	"lictor/internal/test/kit/proccluster"
)

// agents returns the addresses of the agents in the administrator's cluster directory.
func (s *site) agents(t *testing.T) []string {
	addrs := strings.Fields(s.admin(t, "lictor init hosts"))
	if len(addrs) < 4 {
		t.Fatalf("the cluster has only the agents %q", addrs)
	}
	return addrs
}

// checkPrometheus checks that Prometheus scrapes exactly the cluster's agents, and has loaded every alert of dist/monitoring.
// An alert's health is "unknown" for up to a minute, until its first evaluation.
func (s *site) checkPrometheus(t *testing.T, alertHealth ...string) {
	prometheus := proccluster.NewAPI("http://"+prometheusAddr+":9090", nil)
	var wantTargets, wantAlerts []string
	for _, addr := range s.agents(t) {
		wantTargets = append(wantTargets, "https://"+addr+":8501 up")
	}
	proccluster.Eventually(t, "Prometheus scrapes every agent", func() error {
		var targets struct {
			Data struct {
				ActiveTargets []struct{ ScrapeURL, Health, LastError string }
			}
		}
		err := prometheus.Call("GET", "/api/v1/targets", nil, &targets)
		var got []string
		for _, target := range targets.Data.ActiveTargets {
			agent, _, _ := strings.Cut(target.ScrapeURL, "/v1/")
			got = append(got, agent+" "+target.Health+target.LastError)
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
func (s *site) checkBrowser(t *testing.T, desktop *host) {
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
	playwright.Env = proccluster.Environ("HOME=/var/home", "UI_URL=https://10.0.0.1:8501/ui/", "UI_TOKEN="+s.admin(t, "cat lictor-cluster/ui.token"))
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
