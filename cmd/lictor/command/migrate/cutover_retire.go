package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
)

// retireOldServers marks the Consul servers as left and deregisters them.
func retireOldServers(ctx context.Context, c *cutover) error {
	if c.inPlace {
		return nil
	}
	c.progress("Removing the Consul servers from gossip and the catalog")
	for _, s := range c.journal.Servers {
		if err := announceLeft(ctx, c, s, false); err != nil {
			if ctx.Err() != nil {
				return err
			}
			c.console.Warnf("Warning: %s may stay failed on the clients. Run \"consul force-leave %s\" on one of them. %v\n",
				cli.Printable(s.Name), cli.ShellArgs(s.Name), err)
		}
		body, err := json.Marshal(map[string]string{"Node": s.Name})
		if err != nil {
			return err
		}
		if err := c.to[0].call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/catalog/deregister", Body: bytes.NewReader(body)}, nil); err != nil {
			return err
		}
	}
	return nil
}

// announceLeft broadcasts a force-leave in the LAN and WAN pools. A plain force-leave would fail for a server that the Lictor
// servers never learned of, because it was already suspected when they joined.
func announceLeft(ctx context.Context, c *cutover, s *oldServer, confirm bool) error {
	query := url.Values{"announce": {""}}
	if confirm {
		query.Set("confirm", "")
	}
	return c.to[0].call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/agent/force-leave/" + s.Name, Query: query}, nil)
}

// wanLeaveInterval is the time between rounds of force-leaves in the WAN pool.
const wanLeaveInterval = time.Second

// retireFromWAN repeats the force-leave until WAN gossip lists the Consul servers as left. Consul datacenters send requests to a
// server until then, even to a failed one. One broadcast is not enough: it can be used up on the stopped servers, and a member
// that has missed it lists the server as failed once it stops responding. The other datacenters must confirm the result, because
// the Lictor servers may not know every Consul server.
func retireFromWAN(ctx context.Context, c *cutover) error {
	if c.inPlace || len(c.journal.WANPeers) == 0 {
		return nil
	}
	c.progress("Lictor is serving requests. Removing the Consul servers from WAN gossip, which can take minutes")
	err := c.wait(ctx, "the Consul servers to leave the WAN pool", func() error {
		if err := retry.Sleep(ctx, wanLeaveInterval); err != nil {
			return err
		}
		remaining, err := oldServersOnWAN(ctx, c)
		if err != nil {
			return err
		}
		var first error
		if len(remaining) > 0 {
			first = fmt.Errorf("not left yet: %s", strings.Join(remaining, ", "))
		}
		for _, s := range c.journal.Servers { // also in the last round, for the members that are behind
			first = cmp.Or(first, announceLeft(ctx, c, s, first == nil))
		}
		return first
	})
	if err != nil && ctx.Err() == nil {
		c.console.Warnf("Warning: %v. Repeat \"lictor force-leave -wan NAME.%s\" until \"members -wan\" lists each as left in all datacenters.\n",
			err, c.journal.Settings.Datacenter)
		return nil
	}
	return err
}

// oldServersOnWAN lists the Consul servers that are WAN members and have not left.
func oldServersOnWAN(ctx context.Context, c *cutover) (names []string, err error) {
	members, err := c.to[0].wanMembers(ctx)
	for _, m := range members {
		isMember := func(s *oldServer) bool { return strings.EqualFold(m.Name, s.Name+"."+c.journal.Settings.Datacenter) }
		if m.State() != "left" && slices.ContainsFunc(c.journal.Servers, isMember) {
			names = append(names, m.Name)
		}
	}
	return names, err
}
