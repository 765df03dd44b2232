//go:build e2e && linux

package routine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

// blockingWait exceeds changeBound, so that the end of a wait cannot replace a missed wake-up.
const blockingWait = 90 * time.Second

func startLookups(s *scenario, o *observer) {
	for _, a := range s.clients {
		check := s.api.passing.viewer("DNS on " + a.Name)
		o.steady(via(a, func() error {
			started := time.Now()
			ports, err := lookup(a, "api")
			if err != nil {
				return err
			}
			return check(started, ports)
		}))
	}
}

// lookup sends one UDP packet, and returns the ports of a service's SRV records.
func lookup(a *agent, service string) (ports []int, err error) {
	resolver := dns.Client{Timeout: requestTimeout}
	query := new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeSRV).SetEdns0(4096, false)
	response, _, err := resolver.Exchange(query, a.addr+":8600")
	if err != nil {
		return nil, connectionError{err}
	}
	for _, record := range response.Answer {
		if srv, ok := record.(*dns.SRV); ok {
			ports = append(ports, int(srv.Port))
		}
	}
	return ports, expect(response.Rcode == dns.RcodeSuccess, "lookup of %s: %s", service, dns.RcodeToString[response.Rcode])
}

// startListWatchers reads the instances of api only when the index of the service list moves, as load balancers do.
func startListWatchers(s *scenario, o *observer) {
	token := s.newToken("list-watcher", readCatalog)
	for _, a := range s.clients {
		api, check := s.newAPI(a, token), s.api.registered.viewer("the service list watcher on "+a.Name)
		o.loop(via(a, blockingQuery(o, api, "/v1/catalog/services?", func(list string) error {
			for _, service := range []string{"api", "api-sidecar-proxy", "consul", "postgres"} {
				if !strings.Contains(list, strconv.Quote(service)+":") {
					return fmt.Errorf("%s is missing from %s", service, list)
				}
			}
			response, err := o.call(api, "GET", "/v1/health/service/api", "")
			if err != nil {
				return err
			}
			return checkEntries(response.Body, check)
		})))
	}
}

func startHealthWatchers(s *scenario, o *observer) {
	token := s.newToken("health-watcher", readCatalog)
	for _, a := range s.clients {
		for _, path := range []string{"/v1/health/service/api?passing", "/v1/health/service/api?passing&cached"} {
			check := s.api.passing.viewer(path + " on " + a.Name)
			o.loop(via(a, blockingQuery(o, s.newAPI(a, token), path, func(body string) error { return checkEntries(body, check) })))
		}
	}
}

// blockingQuery returns a request that waits for the next result, and calls handle if the index has risen.
func blockingQuery(o *observer, api *proccluster.API, path string, handle func(body string) error) func() error {
	var last uint64
	return func() error {
		response, err := o.call(api, "GET", fmt.Sprintf("%s&index=%d&wait=%s", path, last, blockingWait), "")
		if err != nil {
			return err
		}
		index, err := strconv.ParseUint(response.Header.Get("X-Consul-Index"), 10, 64)
		if err != nil || index <= last {
			return cmp.Or(err, expect(index == last, "the index of %s went back from %d to %d", path, last, index))
		}
		if err := handle(response.Body); err != nil {
			return err
		}
		last = index
		return nil
	}
}

// startWatchCommands checks every result that lictor watch passes to its handler.
func startWatchCommands(s *scenario, o *observer) {
	token := s.newToken("watch", readCatalog)
	for _, a := range s.clients {
		name := "lictor watch on " + a.Name
		const prefix = "result: "
		handler := fmt.Sprintf(`printf '%s%%s\n' "$(tr -d ' \n')"`, prefix)
		p := proccluster.StartProcess(s.t, name, a.CLI("watch", "-token="+token, "-type=service", "-service=api", "-passingonly", handler))
		proccluster.Must(s.t, p.WaitLog(prefix))
		o.invariants = append(o.invariants, keepsRunning(p))
		check, offset := s.api.passing.viewer(name), 0
		o.every(func() {
			for line := range strings.Lines(p.Log()[offset:]) {
				if !strings.HasSuffix(line, "\n") {
					break
				}
				offset += len(line)
				if result, ok := strings.CutPrefix(line, prefix); ok {
					o.record(checkEntries(result, check))
				}
			}
		})
	}
}

func checkEntries(body string, check func(time.Time, []int) error) error {
	var entries healthEntries
	if err := json.Unmarshal([]byte(body), &entries); err != nil {
		return err
	}
	return check(time.Now(), entries.ports())
}
