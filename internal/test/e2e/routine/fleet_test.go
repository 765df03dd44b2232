//go:build e2e && linux

package routine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const fleetSize = 100

// TestFleet enrolls many client agents at once. No instance may leave discovery during both rotations and a rolling restart.
func TestFleet(t *testing.T) {
	o := newObserver()
	s := &scenario{cluster: startCluster(t, withACLs), observers: map[string]*observer{"discovery": o}}
	defer s.stop()
	reader, started := s.clients[0], time.Now()
	s.bootFleet()
	const path = "/v1/health/service/fleet?passing"
	proccluster.Eventually(t, "all instances pass", func() error {
		response, err := o.call(reader.API, "GET", path, "")
		return cmp.Or(err, checkFleet(response.Body))
	})
	t.Logf("%d agents enrolled and registered in %s", fleetSize, time.Since(started).Round(time.Second))
	o.loop(blockingQuery(o, reader.API, path, checkFleet))

	for _, operation := range []operation{
		{"a gossip key rotation", rotateGossipKey},
		{"a CA rotation", rotateCA},
		{"a rolling restart of the servers", restartServers},
		{"the next renewals", func(s *scenario) { s.expectRenewals()() }},
	} {
		started := time.Now()
		operation.run(s)
		s.expectUndisturbed(operation.name)
		t.Logf("%s took %s", operation.name, time.Since(started).Round(time.Second))
	}
	for _, a := range s.clients {
		ports, err := lookup(a, "fleet")
		proccluster.Must(t, cmp.Or(err, expect(len(ports) > 0, "%s resolves no instance", a.Name)))
	}
}

func (c *cluster) bootFleet() {
	service := fmt.Sprintf(`service { name = "fleet" port = 80 token = %q }`, c.newToken("fleet", `service "fleet" { policy = "write" }`))
	var fleet []*agent
	for range fleetSize {
		a := c.newImage()
		c.write(filepath.Join(a.configDir, "fleet.hcl"), service)
		fleet = append(fleet, a)
	}
	for _, a := range fleet {
		proccluster.Must(c.t, a.Start())
	}
	for _, a := range fleet {
		c.connect(a)
	}
}

func checkFleet(body string) error {
	var instances []struct{}
	err := json.Unmarshal([]byte(body), &instances)
	return cmp.Or(err, expect(len(instances) == fleetSize, "%d of %d instances are in discovery", len(instances), fleetSize))
}
