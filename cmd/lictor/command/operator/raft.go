// Package operator implements the operator commands: Raft, autopilot, usage, KV replication and encryption at rest.
package operator

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// NewRaftListPeers implements "lictor operator raft list-peers".
func NewRaftListPeers(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, _ []string) error {
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		var raft cli.Verbatim[apiclient.RaftConfiguration]
		if err := cl.Get(ctx, apiclient.RaftConfigurationPath, nil, &raft); err != nil {
			return cli.Failf("Error getting peers: Failed to retrieve raft configuration: %w", err)
		}
		return report.Print(raft, func() { c.Columns(peerTable(raft.Value.Servers)) })
	}
}

func peerTable(servers []apiclient.RaftServer) [][]string {
	var last uint64
	for _, s := range servers {
		if s.Leader {
			last = s.LastIndex
		}
	}
	table := [][]string{{"Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"}}
	for _, s := range servers {
		protocol, state, lag := s.ProtocolVersion, "follower", "-"
		if protocol == "" {
			protocol = "<=1"
		}
		if s.Leader {
			state = "leader"
		} else if last > 0 {
			lag = fmt.Sprintf("%d commits", last-min(last, s.LastIndex))
		}
		table = append(table, []string{s.Node, s.ID, s.Address, state, strconv.FormatBool(s.Voter), protocol,
			strconv.FormatUint(s.LastIndex, 10), lag})
	}
	return table
}

// NewRaftRemovePeer implements "lictor operator raft remove-peer".
func NewRaftRemovePeer(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	address := fs.String("address", "", "Raft `address` of the server, as IP:PORT.")
	id := fs.String("id", "", "Raft `ID` of the server.")
	return func(ctx context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		switch {
		case *address == "" && *id == "":
			return cli.Failf("Error removing peer: an address or id is required for the peer to remove")
		case *address != "" && *id != "":
			return cli.Failf("Error removing peer: cannot give both an address and id")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		q, peer := url.Values{"id": {*id}}, fmt.Sprintf("id %q", *id)
		if *address != "" {
			q, peer = url.Values{"address": {*address}}, fmt.Sprintf("address %q", *address)
		}
		r := apiclient.Request{Method: http.MethodDelete, Path: "/v1/operator/raft/peer", Query: q}
		if err := cl.Call(ctx, r, nil); err != nil {
			return cli.Failf("Error removing peer: %w", err)
		}
		c.Printf("Removed peer with %s\n", peer)
		return nil
	}
}

// NewRaftTransferLeader implements "lictor operator raft transfer-leader".
func NewRaftTransferLeader(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	id := fs.String("id", "", "Raft `ID` of the new leader. Default: any eligible voter.")
	return func(ctx context.Context, args []string) error {
		if len(args) > 0 && *id == "" {
			return cli.Failf("Too many arguments: name the new leader with -id")
		}
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		q := url.Values{}
		if *id != "" {
			q.Set("id", *id)
		}
		var done struct{ Success bool }
		r := apiclient.Request{Method: http.MethodPost, Path: "/v1/operator/raft/transfer-leader", Query: q}
		if err := cl.Call(ctx, r, &done); err != nil {
			return cli.Failf("Error transfering leadership: Failed to transfer leadership: %w", err)
		}
		if !done.Success {
			return cli.Failf("Error transfering leadership: the agent reported that the transfer failed")
		}
		c.Printf("Success\n")
		return nil
	}
}
