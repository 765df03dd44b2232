package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/liveheap"
)

// The API cannot make the agent run a program unless enable_script_checks is set. Remotely registered script checks are a known way
// to take over agents.
func TestRemoteScripts(t *testing.T) {
	touched := filepath.Join(t.TempDir(), "touched")
	check := fmt.Sprintf(`{"CheckID": "s", "Name": "s", "Args": ["touch", %q], "Interval": "10ms"}`, touched)
	for name, c := range map[string]struct {
		hcl  string
		runs bool
	}{
		"by default":                 {"", false},
		"enable_local_script_checks": {"enable_local_script_checks = true", false},
		"enable_script_checks":       {"enable_script_checks = true", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, t.TempDir(), c.hcl)
			paths := map[string]string{
				"/v1/agent/check/register":   check,
				"/v1/agent/service/register": `{"Name": "web", "Check": ` + check + `}`,
			}
			for path, body := range paths {
				status, text := s.call("PUT", path, body)
				if accepted := status == http.StatusOK; accepted != c.runs {
					t.Errorf("%s returned %d %s", path, status, text)
				}
			}
			// No agent runs a check that is registered in the catalog.
			s.put("/v1/catalog/register", `{"Node": "n1", "Address": "127.0.0.1", "SkipNodeUpdate": true, "Check": {"CheckID": "c", "Name": "c", "Definition": {"HTTP": "http://127.0.0.1:1"}}}`)
			if c.runs {
				s.eventually("the script has run", func() bool { _, err := os.Stat(touched); return err == nil })
				os.Remove(touched)
				return
			}
			if _, err := os.Stat(touched); err == nil {
				t.Error("the script ran although script checks are disabled")
			}
			if got := s.get("/v1/agent/checks"); got != "{}" && !strings.Contains(got, `"c"`) {
				t.Errorf("checks = %s", got)
			}
		})
	}
}

// Lookups of many missing names must not exhaust memory.
func TestMissingNamesUseBoundedMemory(t *testing.T) {
	s := start(t, t.TempDir())
	s.http.Transport = &http.Transport{MaxIdleConnsPerHost: 1}
	lookUp := func(n, from int) {
		for i := range n {
			name := fmt.Sprintf("%d-%s", from+i, strings.Repeat("x", 1000))
			s.get("/v1/kv/" + name)
			s.get("/v1/health/service/" + name)
			s.get("/v1/kv/?keys&separator=" + name)
			s.dig(fmt.Sprintf("no%d.service.consul.", from+i), dns.TypeA)
		}
	}
	before := liveheap.Bytes()
	lookUp(4000, 0)
	if results, _ := s.views.Size(); results > 20_000 {
		t.Errorf("%d results are cached", results)
	}
	if grown := liveheap.Bytes() - before; grown > 64<<20 {
		t.Errorf("12,000 queries retained %d bytes", grown)
	}
	s.checkHealthy()
}

// Filters apply only to rows that the token may read, so they reveal nothing about the others.
func TestFiltersSeeNoSecrets(t *testing.T) {
	s, p, _ := startWithSecrets(t)
	for path, filter := range map[string]string{
		"/v1/catalog/nodes":                     `Meta.m=="secret"`,
		"/v1/catalog/node-services/secret-node": `Service=="secret-service"`,
		"/v1/catalog/service/secret-service":    `ServiceAddress=="10.6.6.6"`,
		"/v1/health/service/secret-service":     `Service.Address=="10.6.6.6"`,
		"/v1/health/state/any":                  `CheckID=="secret-check"`,
		"/v1/agent/services":                    `Address=="10.6.6.6"`,
		"/v1/agent/checks":                      `CheckID=="secret-check"`,
		"/v1/agent/members":                     `Name=="secret-node"`,
	} {
		responses := map[string]bool{}
		for _, f := range []string{filter, strings.Replace(filter, "==", "!=", 1)} {
			status, text := s.callAs(p.next().id, "GET", path+"?filter="+strings.NewReplacer(`"`, "%22", " ", "%20").Replace(f), "")
			responses[fmt.Sprint(status, text)] = true
		}
		if len(responses) != 1 {
			t.Errorf("%s reveals whether %s: %v", path, filter, responses)
		}
	}
}
