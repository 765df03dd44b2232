// Package keyring implements the keyring and keygen commands.
package keyring

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/gossip"
	"lictor/internal/apiclient"
)

// NewKeygen implements "lictor keygen".
func NewKeygen(_ *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return func(context.Context, []string) error {
		key := make([]byte, 32)
		rand.Read(key)
		c.Printf("%s\n", base64.StdEncoding.EncodeToString(key))
		return nil
	}
}

type keyringOptions struct {
	install, use, remove string
	list, listPrimary    bool
	localOnly            bool
	relayFactor          int
}

// NewKeyring implements "lictor keyring".
func NewKeyring(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	report := c.ReportFlags(fs)
	var o keyringOptions
	fs.StringVar(&o.install, "install", "", "Install a gossip `key` on all members without making it the primary key.")
	fs.StringVar(&o.use, "use", "", "Make this installed `key` the primary key on all members.")
	fs.StringVar(&o.remove, "remove", "", "Remove a `key` from all members. The primary key cannot be removed.")
	fs.BoolVar(&o.list, "list", false, "List the installed keys and how many members have each.")
	fs.BoolVar(&o.listPrimary, "list-primary", false, "List the primary keys.")
	fs.BoolVar(&o.localOnly, "local-only", false, "With -list or -list-primary: query only the local datacenter, without the WAN pool.")
	fs.IntVar(&o.relayFactor, "relay-factor", 0, "Relay each response through this `number` of other members, 0 to 5.")
	return func(ctx context.Context, args []string) error {
		if err := cmp.Or(c.IgnoreNonFlags(args), o.check()); err != nil {
			return err
		}
		cl, err := report.Open(nil)
		if err != nil {
			return err
		}
		c.Confirms = !o.list && !o.listPrimary
		if c.Confirms && report.IsJSON() {
			return cli.Failf("-format=json needs -list or -list-primary")
		}
		if err := o.do(ctx, report, cl); err != nil {
			return cli.Failf("error: %w", err)
		}
		return nil
	}
}

func (o keyringOptions) check() error {
	actions := 0
	for _, chosen := range []bool{o.install != "", o.use != "", o.remove != "", o.list, o.listPrimary} {
		if chosen {
			actions++
		}
	}
	switch {
	case actions == 0:
		return cli.Usagef("Specify one of -list, -list-primary, -install, -use or -remove")
	case actions > 1:
		return cli.Failf("Only a single action is allowed")
	case o.relayFactor < 0 || o.relayFactor > 5:
		return cli.Failf("Error parsing relay factor: Relay factor must be in range: [0, 5]")
	case o.localOnly && !o.list && !o.listPrimary:
		return cli.Failf("Error validating local-only: local-only can only be set for list requests")
	}
	return nil
}

// do announces the operation, which can be slow in a large cluster, and runs it.
func (o keyringOptions) do(ctx context.Context, report *cli.Report, cl *apiclient.Client) error {
	c := report.Console
	switch {
	case o.install != "":
		c.Printf("==> Installing new gossip encryption key...\n")
		return o.change(ctx, cl, http.MethodPost, o.install)
	case o.use != "":
		c.Printf("==> Changing primary gossip encryption key...\n")
		return o.change(ctx, cl, http.MethodPut, o.use)
	case o.remove != "":
		c.Printf("==> Removing gossip encryption key...\n")
		return o.change(ctx, cl, http.MethodDelete, o.remove)
	case report.IsJSON():
	case o.listPrimary:
		c.Printf("==> Gathering installed primary encryption keys...\n")
	default:
		c.Printf("==> Gathering installed encryption keys...\n")
	}
	return o.show(ctx, report, cl)
}

func (o keyringOptions) query() url.Values {
	q := url.Values{}
	if o.relayFactor > 0 {
		q.Set("relay-factor", strconv.Itoa(o.relayFactor))
	}
	if o.localOnly {
		q.Set("local-only", "true")
	}
	return q
}

func (o keyringOptions) change(ctx context.Context, cl *apiclient.Client, method, key string) error {
	body := fmt.Sprintf("{\"Key\": %q}", key)
	return cl.Call(ctx, apiclient.Request{Method: method, Path: "/v1/operator/keyring", Query: o.query(), Body: strings.NewReader(body)}, nil)
}

func (o keyringOptions) show(ctx context.Context, report *cli.Report, cl *apiclient.Client) error {
	var pools cli.Verbatim[[]gossip.KeyringResponse]
	if err := cl.Get(ctx, "/v1/operator/keyring", o.query(), &pools); err != nil {
		return err
	}
	return report.Print(pools, func() { o.print(report.Console, pools.Value) })
}

func (o keyringOptions) print(c *cli.Console, pools []gossip.KeyringResponse) {
	slices.SortStableFunc(pools, func(a, b gossip.KeyringResponse) int {
		if a.WAN != b.WAN {
			return map[bool]int{true: -1, false: 1}[a.WAN]
		}
		return cmp.Or(cmp.Compare(a.Datacenter, b.Datacenter), cmp.Compare(a.Segment, b.Segment))
	})
	for _, p := range pools {
		keys := p.Keys
		if o.listPrimary {
			keys = p.PrimaryKeys
		}
		c.PrintTextf("\n%s:\n", poolName(p))
		var rows [][]string
		for key, nodes := range keys {
			rows = append(rows, []string{key, fmt.Sprintf("[%d/%d]", nodes, p.NumNodes)})
		}
		slices.SortFunc(rows, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
		for _, row := range rows {
			c.PrintTextf("  %s %s\n", row[0], row[1])
		}
	}
}

func poolName(p gossip.KeyringResponse) string {
	switch {
	case p.WAN:
		return "WAN"
	case p.Segment != "":
		return p.Datacenter + " (LAN) [" + p.Segment + "]"
	default:
		return p.Datacenter + " (LAN)"
	}
}
