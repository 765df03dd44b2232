//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// silentServer drops the RPC packets from the leader to a client agent. A read times out, and a retry must reach another server.
func silentServer(t *testing.T, binary string) (*proccluster.Cluster, client) {
	const clientAddress = "127.0.0.2"
	const retries = 4 // of a second each: they end before the RPC keepalive closes the connection, after 6 s
	c := proccluster.New(t, proccluster.Config{Servers: 3, Clients: 1, Binary: binary, HCL: "performance { raft_multiplier = 2 }"})
	c.Client(0).Set(object{"bind_addr": clientAddress})
	c.Start()
	value := newValue(16)
	proccluster.Must(t, c.Client(0).Put("flag", value))
	return c, func(a *proccluster.Agent) error {
		read := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			r, err := a.Do(ctx, "GET", "/v1/kv/flag", "")
			return cmp.Or(err, hasValues(r.Body, value))
		}
		var port int
		dropRule := func(action string) {
			proccluster.Run(t, "iptables", "-w", action, "INPUT", "-d", clientAddress, "-p", "tcp", "--sport", fmt.Sprint(port), "-j", "DROP")
		}
		c.Eventually("a read goes to the silent leader", func() error {
			port = c.Leader().Ports["server"]
			proccluster.Must(t, read(proccluster.Timeout)) // restarts the keepalive's count
			dropRule("-A")
			if err := read(200 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
				dropRule("-D")
				// An agent that got the leader's ID before that server's gossip uses any server until the next election.
				_, transferErr := c.Leader().Do(t.Context(), "POST", "/v1/operator/raft/transfer-leader", "")
				return cmp.Or(err, transferErr, errors.New("another server responded"))
			}
			return nil
		})
		defer dropRule("-D")
		for range retries {
			if err := read(time.Second); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
		}
		return fmt.Errorf("no retry succeeded in %d attempts, although two servers could respond", retries)
	}
}
