// Package acl implements the acl, login and logout commands.
package acl

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
)

// command holds the connection and output flags that the ACL commands share.
type command struct {
	*cli.Report
	client *apiclient.Client
	meta   bool
}

func aclFlags(c *cli.Console, fs *flag.FlagSet) *command {
	return &command{Report: c.ReportFlags(fs)}
}

// objectFlags declares the flags of commands that print ACL objects, including -meta.
func objectFlags(c *cli.Console, fs *flag.FlagSet) *command {
	a := aclFlags(c, fs)
	fs.BoolVar(&a.meta, "meta", false, "Include the hash and Raft indexes in the output.")
	return a
}

// connect validates the arguments and flags, and sets a.client.
func (a *command) connect(args []string) (err error) {
	a.client, err = a.Open(args)
	return err
}

func noMergeFlag(fs *flag.FlagSet) *bool {
	return fs.Bool("no-merge", false, "Clear the fields that no flag sets, instead of keeping their current values.")
}

// print writes v as JSON, or calls pretty for text output.
func (a *command) print(v any, pretty func(*formatter)) error {
	return a.Report.Print(v, func() {
		s := &formatter{meta: a.meta}
		pretty(s)
		a.Console.Printf("%s", s.text.String())
	})
}

// NewBootstrap implements "lictor acl bootstrap".
func NewBootstrap(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := aclFlags(c, fs)
	return func(ctx context.Context, args []string) error {
		var secret struct {
			BootstrapSecret string `json:",omitempty"`
		}
		if len(args) == 1 {
			text, err := c.ReadText(args[0])
			if err != nil {
				return cli.Failf("Error reading provided token: %w", err)
			}
			secret.BootstrapSecret = strings.TrimSpace(text)
			args = nil
		}
		if err := a.connect(args); err != nil {
			return err
		}
		var t aclstore.Token
		if err := cli.Send(ctx, a.client, http.MethodPut, "/v1/acl/bootstrap", secret, &t); err != nil {
			return cli.Failf("Failed ACL bootstrapping: %w", err)
		}
		return a.print(&t, func(s *formatter) { s.token(&t) })
	}
}

// agentTokens maps the TYPE argument of set-agent-token to its API name.
var agentTokens = map[string]string{"default": "default", "agent": "agent", "recovery": "agent_recovery", "agent_recovery": "agent_recovery",
	"master": "agent_recovery", "replication": "replication", "config_file_service_registration": "config_file_service_registration", "dns": "dns"}

// NewSetAgentToken implements "lictor acl set-agent-token".
func NewSetAgentToken(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	return func(ctx context.Context, args []string) error {
		switch len(args) {
		case 0:
			return cli.Failf("Error! Missing TYPE and TOKEN arguments")
		case 1:
			return cli.Failf("Error! Missing TOKEN argument")
		case 2:
		default:
			return cli.Failf("Error! Too many arguments: expected 2 got %d", len(args))
		}
		name := agentTokens[args[0]]
		if name == "" {
			return cli.Failf("Unknown token type")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		if err := cl.Put(ctx, "/v1/agent/token/"+name, nil, struct{ Token string }{args[1]}); err != nil {
			return cli.Failf("Failed to set ACL token %q: %w", args[0], err)
		}
		c.Printf("ACL token %q set successfully\n", args[0])
		return nil
	}
}

// named identifies an ACL object by ID, ID prefix or name.
type objectRef struct{ id, name string }

func (n *objectRef) flags(fs *flag.FlagSet, noun string) {
	fs.StringVar(&n.id, "id", "", "The `ID` of the "+noun+", or a unique prefix of it.")
	fs.StringVar(&n.name, "name", "", "The `name` of the "+noun+".")
}

func (n *objectRef) check() error {
	if n.id == "" && n.name == "" {
		return cli.Failf("Must specify either the -id or -name parameters")
	}
	return nil
}

// NewRoleDelete implements "lictor acl role delete".
func NewRoleDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return roleResource.deleteCommand(fs, c)
}

// durationText formats a duration for the API. Zero becomes "".
func durationText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// queryParam returns a query with one parameter, or nil if the value is empty.
func queryParam(name, value string) url.Values {
	if value == "" {
		return nil
	}
	return url.Values{name: {value}}
}
