package main

import (
	"context"
	"flag"
	"net/http"
	"slices"

	"lictor/cmd/lictor/client"
	"lictor/internal/mesh/configentry"
)

// exposure describes a service to expose on an ingress gateway listener.
type exposure struct {
	service, gateway, protocol string
	port                       int
	hosts                      list
}

func newConnectExpose(fs *flag.FlagSet, c *console) runFunc {
	cn := c.clientFlags(fs)
	var x exposure
	fs.StringVar(&x.service, "service", "", "The `name` of the service.")
	fs.StringVar(&x.gateway, "ingress-gateway", "", "Service `name` of the ingress gateway.")
	fs.IntVar(&x.port, "port", 0, "Gateway listener `port`.")
	fs.StringVar(&x.protocol, "protocol", "tcp", "Listener `protocol`: tcp, http, http2 or grpc.")
	fs.Var(&x.hosts, "host", "Additional host `name` that routes to the service. May be repeated.")
	return func(ctx context.Context, args []string) error {
		if err := c.ignoreNonFlags(args); err != nil {
			return err
		}
		switch {
		case x.service == "":
			return usagef("A service name must be given via the -service flag.")
		case x.gateway == "":
			return failf("The name of an ingress gateway must be given via the -ingress-gateway flag.")
		case x.port < 1 || x.port > 65535:
			return failf("A port from 1 to 65535 must be given via the -port flag.")
		}
		x.service, x.gateway = inDefault(x.service), inDefault(x.gateway)
		cl, err := cn.client()
		if err != nil {
			return err
		}
		if err := x.open(ctx, cl); err != nil {
			return failf("Error changing the configuration of gateway %q: %w", x.gateway, err)
		}
		c.printf("Successfully updated config entry for ingress service %q\n", x.gateway)
		if err := x.allow(ctx, cl); err != nil {
			return failf("Error writing the intention from gateway %q to service %q: %w", x.gateway, x.service, err)
		}
		c.printf("Successfully set up intention for %q -> %q\n", x.gateway, x.service)
		return nil
	}
}

// open adds the service to the gateway's listener if it is missing.
func (x *exposure) open(ctx context.Context, cl *client.Client) error {
	var entry struct {
		Kind, Name string
		configentry.Ingress
		ModifyIndex uint64
	}
	err := cl.Get(ctx, "/v1/config/"+configentry.IngressGateway+"/"+x.gateway, nil, &entry)
	if err != nil && !client.NotFound(err) {
		return err
	}
	changed, err := x.addTo(&entry.Ingress)
	if err != nil || !changed {
		return err
	}
	entry.Kind, entry.Name = configentry.IngressGateway, x.gateway
	return replaceEntry(ctx, cl, entry.Kind, entry.Name, entry.ModifyIndex, entry)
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
		return false, failf("the listener on port %d uses protocol %s, not %s", x.port, l.Protocol, x.protocol)
	}
	at = slices.IndexFunc(l.Services, func(s configentry.IngressService) bool { return s.Name == x.service })
	if at < 0 {
		l.Services = append(l.Services, configentry.IngressService{Name: x.service, Hosts: x.hosts})
		return true, nil
	}
	s := &l.Services[at]
	for _, host := range x.hosts {
		if !slices.Contains(s.Hosts, host) {
			s.Hosts, changed = append(s.Hosts, host), true
		}
	}
	return changed, nil
}

// allow ensures that an intention allows the gateway to reach the service. It preserves L7 intentions and intention IDs.
func (x *exposure) allow(ctx context.Context, cl *client.Client) error {
	i, err := exactIntention(ctx, cl, x.gateway, x.service)
	if err != nil || i != nil && i.Action != configentry.Deny {
		return err
	}
	if i != nil {
		i.Action = configentry.Allow
		return replaceIntention(ctx, cl, i.ID, i)
	}
	i = &configentry.Intention{SourceName: x.gateway, DestinationName: x.service, Action: configentry.Allow}
	others, err := matchIntentions(ctx, cl, "destination", x.service)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(others, func(o *configentry.Intention) bool { return o.DestinationName == x.service && o.ID != "" }) {
		return send(ctx, cl, http.MethodPost, "/v1/connect/intentions", i, nil)
	}
	return replaceIntention(ctx, cl, "", i)
}
