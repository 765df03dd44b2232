package intention

import (
	"context"
	"flag"
	"net/http"
	"slices"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/mesh/configentry"
)

// exposure describes a service to expose on an ingress gateway listener.
type exposure struct {
	service, gateway, protocol string
	port                       int
	hosts                      cli.List
}

// NewConnectExpose implements "lictor connect expose".
func NewConnectExpose(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var x exposure
	fs.StringVar(&x.service, "service", "", "The `name` of the service.")
	fs.StringVar(&x.gateway, "ingress-gateway", "", "Service `name` of the ingress gateway.")
	fs.IntVar(&x.port, "port", 0, "Gateway listener `port`.")
	fs.StringVar(&x.protocol, "protocol", "tcp", "Listener `protocol`: tcp, http, http2 or grpc.")
	fs.Var(&x.hosts, "host", "Host `name` that routes to the service. May be repeated, and replaces the stored names.")
	return func(ctx context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		switch {
		case x.service == "":
			return cli.Usagef("A service name must be given via the -service flag.")
		case x.gateway == "":
			return cli.Failf("The name of an ingress gateway must be given via the -ingress-gateway flag.")
		case x.port < 1 || x.port > 65535:
			return cli.Failf("A port from 1 to 65535 must be given via the -port flag.")
		}
		x.service, x.gateway = trimTenancy(x.service), trimTenancy(x.gateway)
		cl, err := cn.Client()
		if err != nil {
			return err
		}
		if err := x.addListener(ctx, cl); err != nil {
			return cli.Failf("Error changing the configuration of gateway %q: %w", x.gateway, err)
		}
		c.Printf("Successfully updated config entry for ingress service %q\n", x.gateway)
		if err := x.allow(ctx, cl); err != nil {
			return cli.Failf("Error writing the intention from gateway %q to service %q: %w", x.gateway, x.service, err)
		}
		c.Printf("Successfully set up intention for %q -> %q\n", x.gateway, x.service)
		return nil
	}
}

// addListener adds the service to the gateway's listener, or replaces its hosts there.
func (x *exposure) addListener(ctx context.Context, cl *apiclient.Client) error {
	var entry struct {
		Kind, Name string
		configentry.Ingress
		ModifyIndex uint64
	}
	err := cl.Get(ctx, "/v1/config/"+configentry.IngressGateway+"/"+x.gateway, nil, &entry)
	if err != nil && !apiclient.NotFound(err) {
		return err
	}
	changed, err := x.addTo(&entry.Ingress)
	if err != nil || !changed {
		return err
	}
	entry.Kind, entry.Name = configentry.IngressGateway, x.gateway
	return cl.ReplaceConfigEntry(ctx, entry.Kind, entry.Name, entry.ModifyIndex, entry)
}

// addTo reports whether it changed in.
func (x *exposure) addTo(in *configentry.Ingress) (changed bool, err error) {
	at := slices.IndexFunc(in.Listeners, func(l configentry.Listener) bool { return l.Port == x.port })
	if at < 0 {
		at = len(in.Listeners)
		in.Listeners = append(in.Listeners, configentry.Listener{Port: x.port, Protocol: x.protocol})
	}
	l := &in.Listeners[at]
	if l.Protocol != x.protocol {
		return false, cli.Failf("the listener on port %d uses protocol %s, not %s", x.port, l.Protocol, x.protocol)
	}
	at = slices.IndexFunc(l.Services, func(s configentry.IngressService) bool { return s.Name == x.service })
	if at < 0 {
		l.Services = append(l.Services, configentry.IngressService{Name: x.service, Hosts: x.hosts})
		return true, nil
	}
	s := &l.Services[at]
	changed = !slices.Equal(s.Hosts, x.hosts)
	s.Hosts = x.hosts
	return changed, nil
}

// allow ensures that an intention allows the gateway to reach the service. It preserves L7 intentions and intention IDs.
func (x *exposure) allow(ctx context.Context, cl *apiclient.Client) error {
	i, err := exactIntention(ctx, cl, x.gateway, x.service)
	if err != nil || i != nil && i.Action != configentry.Deny {
		return err
	}
	if i != nil {
		i.Action = configentry.Allow
		return replaceIntention(ctx, cl, i.ID, i)
	}
	i = &configentry.Intention{SourceName: x.gateway, DestinationName: x.service, Action: configentry.Allow}
	matches, err := matchIntentions(ctx, cl, "destination", x.service)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(matches, func(o *configentry.Intention) bool { return o.DestinationName == x.service && o.ID != "" }) {
		return cli.Send(ctx, cl, http.MethodPost, "/v1/connect/intentions", i, nil)
	}
	return replaceIntention(ctx, cl, "", i)
}
