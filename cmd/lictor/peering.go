package main

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"strings"

	"lictor/cmd/lictor/client"
)

// peering holds the fields of a cluster peering that the commands print.
type peering struct {
	ID, Name, State     string
	Meta                map[string]string
	PeerID              string
	PeerServerAddresses []string
	StreamStatus        struct{ ImportedServices, ExportedServices []string }
}

// peerFlag declares -name and returns a function that checks it is set.
func peerFlag(fs *flag.FlagSet) (name *string, check func() error) {
	name = fs.String("name", "", "The `name` of the peer.")
	return name, func() error {
		if *name == "" {
			return failf("Missing the required -name flag")
		}
		return nil
	}
}

func newPeeringList(fs *flag.FlagSet, c *console) runFunc {
	r := c.reportFlags(fs)
	return func(ctx context.Context, args []string) error {
		cl, err := r.open(args)
		if err != nil {
			return err
		}
		all, raw, err := readPeerings[[]peering](ctx, cl, "/v1/peerings")
		if err != nil {
			return failf("Error listing peerings: %w", err)
		}
		return r.print(raw, func() {
			if len(all) == 0 {
				c.printf("There are no peering connections.\n")
				return
			}
			table := [][]string{{"Name", "State", "Imported Svcs", "Exported Svcs", "Meta"}}
			for _, p := range all {
				table = append(table, []string{p.Name, p.State, fmt.Sprint(len(p.StreamStatus.ImportedServices)), fmt.Sprint(len(p.StreamStatus.ExportedServices)), joinPairs(p.Meta)})
			}
			c.columns(table)
		})
	}
}

// readPeerings returns both the decoded and the raw response.
func readPeerings[T any](ctx context.Context, cl *client.Client, path string) (value T, raw json.RawMessage, err error) {
	if err = cl.Get(ctx, path, nil, &raw); err == nil {
		err = json.Unmarshal(raw, &value)
	}
	return value, raw, err
}

// onePeering builds a command that reads one peering and prints it.
func (c *console) onePeering(fs *flag.FlagSet, print func(r *report, p *peering, raw json.RawMessage) error) runFunc {
	r := c.reportFlags(fs)
	name, named := peerFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := named(); err != nil {
			return err
		}
		cl, err := r.open(args)
		if err != nil {
			return err
		}
		p, raw, err := readPeerings[peering](ctx, cl, "/v1/peering/"+*name)
		switch {
		case client.NotFound(err):
			return failf("No peering with name %s found.", *name)
		case err != nil:
			return failf("Error reading peering: %w", err)
		}
		return print(r, &p, raw)
	}
}

func newPeeringRead(fs *flag.FlagSet, c *console) runFunc {
	return c.onePeering(fs, func(r *report, p *peering, raw json.RawMessage) error {
		return r.print(raw, func() {
			c.columns([][]string{{"Name:", p.Name}, {"ID:", p.ID}, {"State:", p.State}, {"Meta:", joinPairs(p.Meta)}, {"Peer ID:", p.PeerID},
				{"Peer Server Addresses:", strings.Join(p.PeerServerAddresses, ", ")},
				{"Imported Services:", fmt.Sprint(len(p.StreamStatus.ImportedServices))}, {"Exported Services:", fmt.Sprint(len(p.StreamStatus.ExportedServices))}})
		})
	})
}

func newPeeringExported(fs *flag.FlagSet, c *console) runFunc {
	return c.onePeering(fs, func(r *report, p *peering, _ json.RawMessage) error {
		return r.print(p.StreamStatus.ExportedServices, func() {
			for _, service := range p.StreamStatus.ExportedServices {
				c.printf("%s\n", service)
			}
		})
	})
}

func newPeeringDelete(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	name, named := peerFlag(fs)
	return func(ctx context.Context, args []string) error {
		if err := cmp.Or(c.ignoreNonFlags(args), named()); err != nil {
			return err
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if err := cl.Call(ctx, client.Request{Method: http.MethodDelete, Path: "/v1/peering/" + *name}, nil); err != nil {
			return failf("Error deleting peering for %s: %w", *name, err)
		}
		c.printf("Successfully submitted peering connection, %s, for deletion\n", *name)
		return nil
	}
}

func newPeeringToken(fs *flag.FlagSet, c *console) runFunc {
	r := c.reportFlags(fs)
	name, named := peerFlag(fs)
	meta := pairs{}
	fs.Var(meta, "meta", "Peering metadata, as `key=value`. May be repeated.")
	addresses := fs.String("server-external-addresses", "", "Comma-separated server `addresses` for the peer to connect to.")
	return func(ctx context.Context, args []string) error {
		if err := named(); err != nil {
			return err
		}
		cl, err := r.open(args)
		if err != nil {
			return err
		}
		form := map[string]any{"PeerName": *name, "Meta": meta}
		if *addresses != "" {
			form["ServerExternalAddresses"] = strings.Split(*addresses, ",")
		}
		var answer struct{ PeeringToken string }
		if err := send(ctx, cl, http.MethodPost, "/v1/peering/token", form, &answer); err != nil {
			return failf("Error generating peering token for %s: %w", *name, err)
		}
		return r.print(answer, func() { c.printf("%s\n", answer.PeeringToken) })
	}
}

func newPeeringEstablish(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	name, named := peerFlag(fs)
	meta := pairs{}
	fs.Var(meta, "meta", "Peering metadata, as `key=value`. May be repeated.")
	token := fs.String("peering-token", "", "Peering `token` generated by the peer.")
	return func(ctx context.Context, args []string) error {
		if err := cmp.Or(c.ignoreNonFlags(args), named()); err != nil {
			return err
		}
		if *token == "" {
			return failf("Missing the required -peering-token flag")
		}
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if err := send(ctx, cl, http.MethodPost, "/v1/peering/establish", map[string]any{"PeerName": *name, "PeeringToken": *token, "Meta": meta}, nil); err != nil {
			return failf("Error establishing peering for %s: %w", *name, err)
		}
		c.printf("Successfully established peering connection with %s\n", *name)
		return nil
	}
}
