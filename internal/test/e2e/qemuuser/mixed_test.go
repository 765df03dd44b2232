//go:build e2e

package qemuuser

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// Each architecture leads in turn and restores a snapshot that the other one saved. The replicas must stay equal.
func TestMixedCluster(t *testing.T) {
	c := proccluster.New(t, proccluster.Config{Servers: 3})
	arm, amd := c.Server(0), c.Server(1)
	arm.Path, arm.Wrapper = proccluster.Bin("lictor-arm64"), []string{"qemu-aarch64"}
	c.Start()

	for _, turn := range []struct{ saver, restorer *proccluster.Agent }{{arm, amd}, {amd, arm}} {
		key := "saved-by-" + turn.saver.Name
		makeLeader(t, c, turn.saver)
		c.Eventually("a write succeeds", func() error { return turn.saver.Put(key, "saved") })
		c.Eventually("a service is registered", func() error {
			const registration = `{"Node": %q, "Address": "192.0.2.1", "Service": {"Service": "web", "Port": 80}, "Check": {"CheckID": "up"}}`
			return turn.saver.Call("PUT", "/v1/catalog/register", fmt.Sprintf(registration, key), nil)
		})
		var snapshot []byte
		c.Eventually("a snapshot is saved", func() error { return turn.saver.Call("GET", "/v1/snapshot", nil, &snapshot) })
		c.Eventually("a write succeeds", func() error { return turn.saver.Put(key, "overwritten") })
		expectEqualReplicas(t, c, key, "overwritten")

		makeLeader(t, c, turn.restorer)
		c.Eventually("the snapshot is restored", func() error { return turn.restorer.Call("PUT", "/v1/snapshot", snapshot, nil) })
		expectEqualReplicas(t, c, key, "saved")
	}

	arm.Kill()
	c.Eventually("a write succeeds without the arm64 server", func() error { return amd.Put("missed", "1") })
	proccluster.Must(t, arm.Start())
	proccluster.Must(t, arm.WaitReady())
	expectEqualReplicas(t, c, "missed", "1")
}

func makeLeader(t *testing.T, c *proccluster.Cluster, server *proccluster.Agent) {
	t.Helper()
	var self struct{ Config struct{ NodeID string } }
	proccluster.Must(t, server.Call("GET", "/v1/agent/self", nil, &self))
	c.Eventually(server.Name+" is the leader", func() error {
		if server.IsLeader() {
			return nil
		}
		err := server.Call("POST", "/v1/operator/raft/transfer-leader?id="+self.Config.NodeID, nil, nil)
		return errors.Join(errors.New("another server is the leader"), err)
	})
}

// expectEqualReplicas waits until each server's own replica has the value, and then compares the whole replicas.
func expectEqualReplicas(t *testing.T, c *proccluster.Cluster, key, want string) {
	t.Helper()
	for _, server := range c.Servers {
		c.Eventually(server.Name+" has the key "+key, func() error {
			var got string
			if err := server.Call("GET", "/v1/kv/"+key+"?raw&stale", nil, &got); err != nil || got == want {
				return err
			}
			return fmt.Errorf("got %q, want %q", got, want)
		})
	}
	c.Eventually("all replicas are compared", func() error {
		out, err := c.Server(1).CLI("operator", "verify").Run()
		switch {
		case strings.Contains(out, "states differ"):
			return proccluster.Permanent(err)
		case err == nil && !strings.Contains(out, "Compared 3 of 3 servers"):
			return errors.New(out)
		}
		return err
	})
}
