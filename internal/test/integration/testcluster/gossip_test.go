package testcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const gossipKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="

// Gossip encryption can be enabled in three rolling restarts without losing a member.
func TestEnableGossipEncryptionByRollingRestart(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		client.Put("a", "0")
		for step, flags := range []string{
			"encrypt_verify_incoming = false encrypt_verify_outgoing = false", // all agents can decrypt
			"encrypt_verify_incoming = false encrypt_verify_outgoing = true",  // all agents encrypt
			"encrypt_verify_incoming = true encrypt_verify_outgoing = true",   // all agents reject plaintext
		} {
			for _, n := range c.Running() {
				n.Shutdown()
				n.hcl = append(slices.DeleteFunc(n.hcl, func(s string) bool { return strings.HasPrefix(s, "encrypt") }), fmt.Sprintf("encrypt = %q %s", gossipKey, flags))
				n.Start()
				c.WaitStable()
			}
			c.Sleep(30 * time.Second)
			c.WaitStable()
			client.PutWithRetry("a", fmt.Sprint(step+1))
		}
		plain := c.Add("stranger", false)
		c.Sleep(30 * time.Second)
		if got := c.Leader().Request("GET", "/v1/agent/members", ""); len(got.Body) == 0 || strings.Contains(got.Body, "stranger") {
			t.Errorf("an agent without the key joined: %s", got.Body)
		}
		plain.Kill()
	})
}
