//go:build bench && linux

package fleet

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
)

// uiPages returns the requests that each page of the web UI makes when it opens. The service is the one on every node.
func (d *datacenter) uiPages() (ops []operation) {
	const pageRows = 50
	node, service, history := nodeName(0), "/v1/internal/ui/service/"+everywhere, "/v1/health/history?service="+everywhere
	latest, watchNode := history+"&latest", fmt.Sprintf("/v1/watch?node=%s&node-checks=%[1]s", node)
	for n := range pageRows {
		latest += "&on=" + nodeName(n)
	}
	for _, page := range [][]string{
		{"overview", "/v1/internal/ui/nodes/page?limit=1", "/v1/internal/ui/services/page?limit=1",
			"/v1/watch?checks=critical&checks=warning&service-checks=consul-snapshot",
			"/v1/health/history?limit=100", "/v1/health/history?latest&failing&filter=To+!%3D+passing", "/v1/operator/autopilot/state",
			"/v1/operator/raft/configuration?stale", "/v1/operator/server-checks", "/v1/operator/verify", "/v1/agent/metrics", "/v1/agent/security"},
		{"services", "/v1/internal/ui/services/page"},
		{"services, search", "/v1/internal/ui/services/page?search=17&sort=-instances"},
		{"service", service + "?list=instances", history + "&limit=1000", history + "&type=deregister&limit=1000", latest},
		{"service, search", service + "?list=instances&search=17&sort=-node"},
		{"service topology", service, "/v1/internal/ui/service-topology/" + everywhere + "?kind="},
		{"service tags", service + "?list=tags"},
		{"instance", watchNode, history + "&node=" + node + "&limit=1000"},
		{"nodes", "/v1/internal/ui/nodes/page"},
		{"nodes, search", "/v1/internal/ui/nodes/page?search=17&sort=-address&offset=50"},
		{"node", watchNode, "/v1/health/history?node=" + node + "&limit=1000"},
		{"node round trips", watchNode, "/v1/coordinate/nodes"},
	} {
		ops = append(ops, operation{page[0], d.changeInstance, func(int) error { return d.leader.openPage(page[1:]) }})
	}
	return ops
}

func (s *server) openPage(paths []string) (err error) {
	for _, path := range paths {
		if strings.HasPrefix(path, "/v1/watch?") {
			err = s.readUntilSynced(path)
		} else {
			err = s.read(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readUntilSynced reads the initial rows of an event stream.
func (s *server) readUntilSynced(path string) error {
	req, err := http.NewRequest("GET", s.URL+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("X-Consul-Token", managementToken)
	resp, err := s.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for lines := bufio.NewReader(resp.Body); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			return fmt.Errorf("GET %s: %s: %w", path, resp.Status, err)
		}
		if line == "event: synced\n" {
			return nil
		}
	}
}
