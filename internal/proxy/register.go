package proxy

import (
	"context"
	"net"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
)

const (
	checkTTL        = 30 * time.Second
	registerTimeout = 5 * time.Second
)

// stayRegistered registers the proxy with a TTL check until ctx ends, then deregisters it.
func (p *proxy) stayRegistered(ctx context.Context) {
	put := func(path string, body any) error {
		// A cancelled registration could still take effect after the deregistration.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), registerTimeout)
		defer cancel()
		return p.Client.Put(ctx, path, nil, body)
	}
	s := p.Static
	host, name, checkID := s.Address, s.Proxy.DestinationServiceName, s.ID+"-ttl"
	if net.ParseIP(host).IsUnspecified() {
		host = "" // advertise the node's address
	}
	definition := map[string]any{
		"Kind": Kind, "ID": s.ID, "Name": name + "-proxy", "Address": host, "Port": s.Port,
		"Meta":  map[string]string{catalog.BuiltinProxyMeta: catalog.BuiltinStandalone},
		"Proxy": map[string]any{"DestinationServiceName": name},
		"Check": map[string]any{"CheckID": checkID, "Name": "proxy heartbeat", "TTL": checkTTL.String(), "Status": "passing"},
	}
	for registered := false; ctx.Err() == nil; {
		token := p.watches.token.Load()
		if !registered || put("/v1/agent/check/pass/"+checkID, nil) != nil {
			err := put("/v1/agent/service/register", definition)
			if registered = err == nil; !registered {
				p.Log.Warn("failed to register the proxy, retrying", "id", s.ID, "error", err)
			}
		}
		retry.Wait(ctx, token.Done(), checkTTL/3)
		// The agent updates the catalog with the token of the registration.
		registered = registered && token.Err() == nil
	}
	if err := put("/v1/agent/service/deregister/"+s.ID, nil); err != nil {
		p.Log.Warn("failed to deregister the proxy", "id", s.ID, "error", err)
	}
}
