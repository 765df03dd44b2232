package cluster

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
)

// NewTokenCreate implements "lictor cluster token create".
func NewTokenCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	var request enrollment.TokenRequest
	fs.StringVar(&request.Role, "role", "", "The `role` of the hosts that join with the token: server or client. Required.")
	fs.StringVar(&request.Description, "description", "", "A `text` for the list of tokens.")
	fs.StringVar(&request.TTL, "ttl", "", "The `duration` until the token expires, or 0 for never. Default: 24h for servers, and never for clients.")
	fs.IntVar(&request.MaxUses, "max-uses", 0, "The maximum `number` of hosts that can join. Default: unlimited.")
	fs.Var((*cli.List)(&request.DNSNames), "dns-name", "Add a DNS `name` to each host's certificate. "+
		"*.example.com stands for the node's name in that domain. May be repeated.")
	fs.Var((*cli.List)(&request.IPAddresses), "ip-address", "Add an IP `address` to each host's certificate. May be repeated.")
	fs.BoolVar(&request.ReuseNames, "reuse-names", false, "Let a client at any address take the name of one that joined with this token and left gracefully.")
	return func(ctx context.Context, args []string) error {
		if request.Role != enrollment.RoleServer && request.Role != enrollment.RoleClient {
			return cli.Failf("-role must be server or client")
		}
		api, err := report.Open(args)
		if err != nil {
			return err
		}
		var created enrollment.CreatedToken
		if err := cli.Send(ctx, api, http.MethodPut, clusterPath+"/token", request, &created); err != nil {
			return cli.Failf("Error creating the join token: %w", err)
		}
		return report.Print(created, func() { c.Printf("%s\n", created.Token) })
	}
}

// NewTokenList implements "lictor cluster token list".
func NewTokenList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		api, err := report.Open(args)
		if err != nil {
			return err
		}
		var tokens []enrollment.TokenRecord
		if err := api.Get(ctx, clusterPath+"/tokens", nil, &tokens); err != nil {
			return cli.Failf("Error listing the join tokens: %w", err)
		}
		return report.Print(tokens, func() { printTokens(c, tokens) })
	}
}

func printTokens(c *cli.Console, tokens []enrollment.TokenRecord) {
	rows := [][]string{{"ID", "Role", "Uses", "Expires", "Description", "Names"}}
	for _, t := range tokens {
		uses := fmt.Sprint(t.Uses)
		if t.MaxUses > 0 {
			uses += fmt.Sprint("/", t.MaxUses)
		}
		names := strings.Join(slices.Concat(t.DNSNames, t.IPAddresses), ",")
		if t.ReuseNames {
			names = strings.TrimSpace(names + " (reuses node names)")
		}
		rows = append(rows, []string{t.ID, t.Role, uses, formatTime(t.ExpirationTime, "never"), cli.Printable(t.Description), names})
	}
	c.Columns(rows)
}

// NewTokenRevoke implements "lictor cluster token revoke".
func NewTokenRevoke(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		if len(args) != 1 || isJoinToken(args[0]) { // a secret in the URL would be logged
			return cli.Usagef("Expected one argument, an ID from lictor cluster token list")
		}
		api, err := cn.Client()
		if err != nil {
			return err
		}
		if err := api.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: clusterPath + "/token/" + args[0]}, nil); err != nil {
			return cli.Failf("Error revoking the join token: %w", err)
		}
		c.Printf("==> Revoked the join token %s\n", args[0])
		return nil
	}
}
