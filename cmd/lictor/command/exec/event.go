package exec

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// eventFilter selects the nodes that receive an event.
type eventFilter struct{ node, service, tag string }

// NewEvent implements "lictor event".
func NewEvent(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var f eventFilter
	name := fs.String("name", "", "The event's `name`.")
	fs.StringVar(&f.node, "node", "", "Target only nodes whose name matches this regular `expression`.")
	fs.StringVar(&f.service, "service", "", "Target only nodes with a service that matches this regular `expression`.")
	fs.StringVar(&f.tag, "tag", "", "Target only services with a tag that matches this regular `expression`. Requires -service.")
	return func(ctx context.Context, args []string) error {
		if *name == "" {
			return cli.Usagef("Event name must be specified")
		}
		if err := f.check(); err != nil {
			return err
		}
		if len(args) > 1 {
			return cli.Usagef("Too many command line arguments.")
		}
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		var fired struct{ ID string }
		r := apiclient.Request{Method: http.MethodPut, Path: "/v1/event/fire/" + *name, Query: f.query(), Body: strings.NewReader(strings.Join(args, ""))}
		if err := cl.Call(ctx, r, &fired); err != nil {
			return cli.Failf("Error firing event: %w", err)
		}
		c.Printf("Event ID: %s\n", fired.ID)
		return nil
	}
}

func (f eventFilter) check() error {
	for _, e := range []struct{ kind, expression string }{{"node", f.node}, {"service", f.service}, {"tag", f.tag}} {
		if _, err := regexp.Compile(e.expression); err != nil {
			return cli.Failf("Failed to compile %s filter regexp: %w", e.kind, err)
		}
	}
	if f.tag != "" && f.service == "" {
		return cli.Failf("Cannot provide tag filter without service filter.")
	}
	return nil
}

func (f eventFilter) query() url.Values {
	q := url.Values{}
	for k, v := range map[string]string{"node": f.node, "service": f.service, "tag": f.tag} {
		if v != "" {
			q.Set(k, v)
		}
	}
	return q
}
