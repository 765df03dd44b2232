// Package peering implements the peering commands.
package peering

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/peering"
)

// openPeering is Report.Open with the message that Consul's peering commands print for an invalid -format.
func openPeering(r *cli.Report, fs *flag.FlagSet, args []string) (*apiclient.Client, error) {
	if format := fs.Lookup("format").Value.String(); format != "pretty" && format != "json" {
		return nil, cli.Failf("Invalid format, valid formats are {json|pretty}")
	}
	return r.Open(args)
}

// peerFlag declares -name and returns a function that checks it is set.
func peerFlag(fs *flag.FlagSet) (name *string, check func() error) {
	name = fs.String("name", "", "The `name` of the peer.")
	return name, func() error {
		if *name == "" {
			return cli.Failf("Missing the required -name flag")
		}
		return nil
	}
}

// NewList implements "lictor peering list".
func NewList(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := openPeering(r, fs, args)
		if err != nil {
			return err
		}
		all, raw, err := readPeerings[[]peering.Peering](ctx, cl, "/v1/peerings")
		if err != nil {
			return cli.Failf("Error listing peerings: %w", err)
		}
		return r.Print(raw, func() {
			if len(all) == 0 {
				c.Printf("There are no peering connections.\n")
				return
			}
			table := [][]string{{"Name", "State", "Imported Svcs", "Exported Svcs", "Meta"}}
			for _, p := range all {
				table = append(table, []string{p.Name, p.State, fmt.Sprint(len(p.StreamStatus.ImportedServices)), fmt.Sprint(len(p.StreamStatus.ExportedServices)), cli.JoinPairs(p.Meta)})
			}
			addMeshColumn(table, all)
			c.Columns(table)
		})
	}
}

// readPeerings returns both the decoded and the raw response.
func readPeerings[T any](ctx context.Context, cl *apiclient.Client, path string) (value T, raw json.RawMessage, err error) {
	if err = cl.Get(ctx, path, nil, &raw); err == nil {
		err = json.Unmarshal(raw, &value)
	}
	return value, raw, err
}

// onePeering builds a command that reads one peering and prints it.
func onePeering(c *cli.Console, fs *flag.FlagSet, print func(r *cli.Report, p *peering.Peering, raw json.RawMessage) error) cli.RunFunc {
	r := c.ReportFlags(fs)
	name, named := peerFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := named(); err != nil {
			return err
		}
		cl, err := openPeering(r, fs, args)
		if err != nil {
			return err
		}
		p, raw, err := readPeerings[peering.Peering](ctx, cl, "/v1/peering/"+*name)
		switch {
		case apiclient.NotFound(err):
			return cli.Failf("No peering with name %s found.", *name)
		case err != nil:
			return cli.Failf("Error reading peering: %w", err)
		}
		return print(r, &p, raw)
	}
}

// NewRead implements "lictor peering read".
func NewRead(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return onePeering(c, fs, func(r *cli.Report, p *peering.Peering, raw json.RawMessage) error {
		return r.Print(raw, func() { printPeering(c, p) })
	})
}

func printPeering(c *cli.Console, p *peering.Peering) {
	head := [][]string{{"Name:", p.Name}, {"ID:", p.ID}, {"State:", p.State}}
	if p.Mesh {
		head = append(head, []string{"Mesh:", meshState(p)})
	}
	c.Columns(head)
	if len(p.Meta) > 0 {
		c.Printf("Meta:\n")
		for _, key := range slices.Sorted(maps.Keys(p.Meta)) {
			c.PrintTextf("    %s=%s\n", key, p.Meta[key])
		}
	}
	c.Printf("\n")
	c.Columns([][]string{{"Peer ID:", p.PeerID}, {"Peer Server Name:", p.PeerServerName}, {"Peer CA Pems:", fmt.Sprint(len(p.PeerCAPems))}})
	if len(p.PeerServerAddresses) > 0 {
		c.Printf("Peer Server Addresses:")
	}
	for _, address := range p.PeerServerAddresses {
		c.PrintTextf("\n    %s", address)
	}
	status := &p.StreamStatus
	c.Printf("\nImported Services: %d\nExported Services: %d\n\n", len(status.ImportedServices), len(status.ExportedServices))
	formatTime := func(t *time.Time) string {
		if t == nil {
			return "never"
		}
		return t.String()
	}
	c.Columns([][]string{{"Last Heartbeat:", formatTime(status.LastHeartbeat)}, {"Last Send:", formatTime(status.LastSend)}, {"Last Receive:", formatTime(status.LastReceive)}})
	c.Printf("\nCreate Index: %d\nModify Index: %d\n", p.CreateIndex, p.ModifyIndex)
}

// NewExported implements "lictor peering exported-services".
func NewExported(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	return onePeering(c, fs, func(r *cli.Report, p *peering.Peering, _ json.RawMessage) error {
		return r.Print(p.StreamStatus.ExportedServices, func() {
			for _, service := range p.StreamStatus.ExportedServices {
				c.PrintTextf("%s\n", service)
			}
		})
	})
}

// NewDelete implements "lictor peering delete".
func NewDelete(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	name, named := peerFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := cmp.Or(c.IgnoreNonFlags(args), named()); err != nil {
			return err
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		warn := watchMeshDeletion(ctx, c, cl, *name)
		if err := cl.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: "/v1/peering/" + *name}, nil); err != nil {
			return cli.Failf("Error deleting peering for %s: %w", *name, err)
		}
		c.Printf("Successfully submitted peering connection, %s, for deletion\n", *name)
		warn()
		return nil
	}
}

// NewToken implements "lictor peering generate-token".
func NewToken(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := c.ReportFlags(fs)
	name, named := peerFlag(fs)
	meta := cli.Pairs{}
	fs.Var(meta, "meta", "Peering metadata, as `key=value`. May be repeated.")
	addresses := fs.String("server-external-addresses", "", "Comma-separated server `addresses` for the peer to connect to.")
	mesh := meshFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := named(); err != nil {
			return err
		}
		cl, err := openPeering(r, fs, args)
		if err != nil {
			return err
		}
		form := mesh.addTo(map[string]any{"PeerName": *name, "Meta": meta})
		if *addresses != "" {
			form["ServerExternalAddresses"] = strings.Split(*addresses, ",")
		}
		var response struct{ PeeringToken string }
		if err := cli.Send(ctx, cl, http.MethodPost, "/v1/peering/token", form, &response); err != nil {
			return cli.Failf("Error generating peering token for %s: %w", *name, err)
		}
		return r.Print(response, func() { c.Printf("%s\n", response.PeeringToken) })
	}
}

// NewEstablish implements "lictor peering establish".
func NewEstablish(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	name, named := peerFlag(fs)
	meta := cli.Pairs{}
	fs.Var(meta, "meta", "Peering metadata, as `key=value`. May be repeated.")
	token := fs.String("peering-token", "", "Peering `token` generated by the peer.")
	mesh := meshFlag(fs)
	return func(ctx context.Context, args []string) error {
		if mesh.IsSet && len(args) > 0 { // "-mesh false" would turn it on
			return cli.NoArguments(args)
		}
		if err := cmp.Or(c.IgnoreNonFlags(args), named()); err != nil {
			return err
		}
		if *token == "" {
			return cli.Failf("Missing the required -peering-token flag")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		form := mesh.addTo(map[string]any{"PeerName": *name, "PeeringToken": *token, "Meta": meta})
		if err := cli.Send(ctx, cl, http.MethodPost, "/v1/peering/establish", form, nil); err != nil {
			return cli.Failf("Error establishing peering for %s: %w", *name, err)
		}
		c.Printf("Successfully established peering connection with %s\n", *name)
		return nil
	}
}
