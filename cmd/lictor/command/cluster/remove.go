package cluster

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

// NewRemove implements "lictor cluster remove".
func NewRemove(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	free := fs.Bool("free", false, "Let another host take the name. Also works after an earlier removal.")
	force := fs.Bool("force", false, "Remove a server although it is alive. A healthy quorum must still remain. "+
		"With -free, the only voter loses its tokens but is not evicted.")
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("Expected one argument, a node name, got %d", len(args))
		}
		api, err := cn.Client()
		if err != nil {
			return err
		}
		request := apiclient.Request{Method: http.MethodDelete, Path: clusterPath + "/host/" + args[0], Query: url.Values{}}
		if *free {
			request.Query.Set("free", "true")
		}
		if *force {
			request.Query.Set("force", "true")
		}
		var removed enrollment.Removed
		if err := api.Call(ctx, request, &removed); err != nil {
			return cli.Failf("Error removing %s: %w", args[0], err)
		}
		printRemoval(c, args[0], removed)
		if *force && *free && isOnlyVoter(ctx, api, args[0]) {
			c.Printf("==> %s is the only voter, so it was not evicted. Run lictor cluster join on it now, with a server's join token\n", args[0])
		}
		return nil
	}
}

// isOnlyVoter reports false if the Raft configuration cannot be read.
func isOnlyVoter(ctx context.Context, api *apiclient.Client, node string) bool {
	raft, err := api.RaftConfiguration(ctx)
	voters := slices.DeleteFunc(raft.Servers, func(p apiclient.RaftServer) bool { return !p.Voter })
	return err == nil && len(voters) == 1 && strings.EqualFold(voters[0].Node, node)
}

func printRemoval(c *cli.Console, node string, r enrollment.Removed) {
	if r.Host != nil {
		c.Printf("==> Removed %s and deleted its ACL tokens\n", node)
	}
	if r.Blocked {
		c.Printf("==> The name is blocked until you run lictor cluster remove -free %s\n", cli.ShellArgs(node))
	} else {
		c.Printf("==> The name %s is free\n", node)
	}
	if r.Host == nil {
		return
	}
	if r.NodeIDUnknown {
		c.Warnf("Warning: the node ID of %s is unknown, so it can return without a join token. If it does, repeat lictor cluster remove %[1]s\n", node)
	}
	c.Printf("==> Unless you erase the host's disk, replace what it still has:\n")
	rows := [][]string{
		{"Its certificate, until it expires", "lictor cluster rotate-ca"},
		{"The gossip key", "lictor cluster rotate-gossip-key"},
	}
	if r.JoinToken != nil {
		rows = append(rows, []string{"Its join token", "lictor cluster token revoke " + r.JoinToken.ID})
	}
	if r.Host.Role == enrollment.RoleServer {
		rows = append(rows,
			[]string{"The CA's signing key", "lictor cluster rotate-ca"},
			[]string{"Every ACL token, including management tokens", "lictor acl token clone, then lictor acl token delete"})
	}
	if r.Host.Role == enrollment.RoleServer && r.Federated {
		rows = append(rows,
			[]string{"In a secondary, its datacenter's credentials", "lictor cluster datacenter retire, then token and join"},
			[]string{"The WAN gossip key", "lictor cluster rotate-gossip-key -wan"})
	}
	cli.WriteColumns(c, rows, "    ")
}
