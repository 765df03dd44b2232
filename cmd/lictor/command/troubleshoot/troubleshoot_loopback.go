package troubleshoot

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// explainLoopback tells a user at a terminal of instances that only their own host can reach. That may be intended, so it is no finding.
func (d *diagnosis) explainLoopback(ctx context.Context, name string, instances []apiclient.ServiceEntry) {
	local := slices.DeleteFunc(slices.Clone(instances), func(i apiclient.ServiceEntry) bool { return !isLoopback(i.Address()) || isLoopback(i.Node.Address) })
	if len(local) == 0 {
		return
	}
	proxies, _, err := d.client.ConnectHealth(ctx, name, nil)
	if err != nil {
		return // The advice would be wrong for an instance behind a sidecar.
	}
	type destination struct{ node, id string } // A sidecar need not name an ID.
	proxied := map[destination]bool{}
	for _, p := range proxies {
		if p.Service.Kind == "connect-proxy" {
			proxied[destination{p.Node.Node, p.Service.Proxy.DestinationServiceID}] = true
		}
	}
	var names []string
	for _, i := range local {
		if !proxied[destination{i.Node.Node, i.Service.ID}] && !proxied[destination{i.Node.Node, ""}] {
			names = append(names, i.Node.Node+"/"+i.Service.ID)
		}
	}
	if len(names) > 0 {
		d.hints = append(d.hints, fmt.Sprintf("These instances have a loopback address, which other hosts cannot reach: %s.\n"+
			"To serve other hosts, listen on the node's address and register it.", cli.QuoteNames(names)))
	}
}

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}
