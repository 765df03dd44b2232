package testcluster

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/agent/config"
	"lictor/internal/federationstate"
)

const (
	gatewayFederationKey = `connect { enable_mesh_gateway_wan_federation = true }`
	enableGatewaysHint   = "until you run lictor operator gateway-federation enable"
)

func (n *Node) expectGatewayFeature(want bool) {
	n.cluster.Helper()
	defer n.cluster.Sleep(time.Second) // in fake time, the next snapshot would otherwise get this one's name
	archive, err := gzip.NewReader(strings.NewReader(n.Get("/v1/snapshot")))
	if err != nil {
		n.cluster.Fatal(err)
	}
	rows, err := io.ReadAll(archive)
	if err != nil {
		n.cluster.Fatal(err)
	}
	if got := bytes.Contains(rows, []byte(federationstate.Feature)); got != want {
		n.cluster.Fatalf("%s: the state records the feature: %t, want %t", n.Name, got, want)
	}
}

func (n *Node) expectEnableGateways(status int, text string) {
	n.cluster.Helper()
	if a := n.Request("POST", "/v1/operator/gateway-federation/enable", ""); a.Status != status || !strings.Contains(a.Body, text) {
		n.cluster.Fatalf("%s: got %d %s, want %d with %q", n.Name, a.Status, a.Body, status, text)
	}
}

func TestNewDatacenterNeedsOnlyTheGatewayKey(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, gatewayFederationKey, func(c *Cluster) {
		newCertIssuer(c).startCluster(3, 1)
		for _, n := range c.Running() {
			n.expectGatewayFeature(true)
			if strings.Contains(n.log.String(), enableGatewaysHint) {
				c.Errorf("%s asks for the command", n.Name)
			}
		}
	})
	Run(t, 1, 0, gatewayFederationKey, func(c *Cluster) { // without certificates
		c.Leader().expectGatewayFeature(false)
		c.Leader().expectEnableGateways(http.StatusBadRequest, "has no effect, on s1;")
	})
}

func TestExistingDatacenterNeedsTheGatewayCommand(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		newCertIssuer(c).startCluster(3, 1)
		s1, s2, s3, client := c.Node("s1"), c.Node("s2"), c.Node("s3"), c.Node("c1")
		s1.restartWith(gatewayFederationKey)
		s2.restartWith(gatewayFederationKey)
		s1.takeLeadership()
		if !strings.Contains(s1.log.String(), enableGatewaysHint) {
			c.Error("the leader does not name the command")
		}
		if differing := s1.autopilotState().DifferingSettings; len(differing) > 0 {
			c.Errorf("a key without effect is a disagreement: %v", differing)
		}
		client.expectEnableGateways(http.StatusBadRequest, "has no effect, on s3;")
		s3.Crash()
		client.expectEnableGateways(http.StatusBadRequest, "not all servers respond (s3)")
		s3.Settings = gatewayFederationKey
		s3.Start()
		c.WaitStable()
		s3.takeLeadership()
		client.expectGatewayFeature(false)

		client.expectEnableGateways(http.StatusOK, "true")
		client.expectGatewayFeature(true)
		s2.restartWith("")
		client.expectEnableGateways(http.StatusOK, "true")
		c.Eventually("the servers disagree", func() bool {
			return strings.Contains(s1.Get("/v1/operator/autopilot/state"), config.GatewayFederationKey)
		})
	})
}

func TestGatewayFeatureAfterRestore(t *testing.T) {
	t.Parallel()
	var withoutFeature, withFeature string
	restore := func(n *Node, snapshot string) {
		n.cluster.Helper()
		if a := n.Request("PUT", "/v1/snapshot", snapshot); !a.OK() {
			n.cluster.Fatalf("restore: %d %s", a.Status, a.Body)
		}
		n.cluster.Sleep(10 * time.Second)
	}
	start := func(c *Cluster, hcl string) *Node {
		c.Sleep(time.Until(time.Date(2026, 12, 25, 1, 0, 0, 0, time.UTC))) // see runImported
		n := c.Add("new1", true, "bootstrap_expect = 1", newCertIssuer(c).issue("new1", "server", "dc1"), hcl)
		c.Eventually("a leader", func() bool { return strings.Contains(n.Get("/v1/agent/self"), `"leader":"true"`) })
		c.Sleep(10 * time.Second)
		return n
	}
	Run(t, 0, 0, "", func(c *Cluster) {
		n := start(c, "")
		withoutFeature = n.Get("/v1/snapshot")
		n.restartWith(gatewayFederationKey)
		restore(n, readRecording(c, "1.21", "snap"))
		n.expectGatewayFeature(false)
	})
	for _, awaits := range []bool{false, true} {
		hcl := fmt.Sprintf("%s await_restore = %t", gatewayFederationKey, awaits)
		Run(t, 0, 0, "", func(c *Cluster) {
			n := start(c, hcl)
			restore(n, readRecording(c, "1.21", "snap"))
			n.expectGatewayFeature(true)
			withFeature = n.Get("/v1/snapshot")
		})
		Run(t, 0, 0, "", func(c *Cluster) {
			n := start(c, hcl)
			restore(n, withoutFeature)
			if !strings.Contains(n.log.String(), enableGatewaysHint) {
				c.Error("the leader does not name the command after the restore")
			}
			n.restartWith("")
			n.expectGatewayFeature(false)
			restore(n, withFeature)
			n.expectGatewayFeature(true)
		})
	}
}
