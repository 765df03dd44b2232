//go:build e2e && linux

package gatewayfederation

import (
	"context"
	"errors"
	"net/http"
)

const apiResponse = "api in dc2"

// startServices runs api in dc2, and web in the other datacenters with api as its upstream. web may call api.
func (f *federation) startServices() {
	f.t.Helper()
	f.dc(2).edge.serve(f.t, "127.0.0.1:8080", apiResponse)
	f.intend("allow")
	for _, d := range f.datacenters {
		name, upstreams := "web", []object{{"DestinationName": "api", "Datacenter": "dc2", "LocalBindPort": 9000}}
		if d == f.dc(2) {
			name, upstreams = "api", nil
		}
		f.put(d, "agent/service/register", object{"Name": name, "Port": 8080, "Connect": object{"SidecarService": object{
			"Proxy": object{"Upstreams": upstreams}, "Check": object{"TCP": edgeAddress + ":21000", "Interval": "1s", "Timeout": "1m"}}}})
		d.sidecar = d.newEnvoy(f.t, name+"-sidecar-proxy", sidecarToken)
		f.must(d.sidecar.Start())
	}
	f.awaitCalls(f.dc(1), f.dc(3))
}

func (f *federation) intend(action string) {
	f.t.Helper()
	f.put(f.dc(1), "config", object{"Kind": "service-intentions", "Name": "api", "Sources": []object{{"Name": "web", "Action": action}}})
}

// callAPI sends a request through web's sidecar.
func (d *datacenter) callAPI() error {
	api := d.edge.api("http://127.0.0.1:9000")
	defer api.HTTP.CloseIdleConnections()
	response, err := api.Do(context.Background(), "GET", "/", "")
	if err != nil {
		return err
	}
	return equal("response", response.Body, apiResponse)
}

func (f *federation) awaitCalls(callers ...*datacenter) {
	f.t.Helper()
	for _, d := range callers {
		f.eventually("web in "+d.name+" reaches api", d.callAPI)
	}
}

// checkIntentions requires dc2 to enforce a deny that is written in the primary, and then an allow.
func (f *federation) checkIntentions() {
	f.t.Helper()
	f.intend("deny")
	f.eventually("api denies web", func() error {
		return errors.Join(hasStatus(f.dc(1).callAPI(), http.StatusForbidden), hasStatus(f.dc(3).callAPI(), http.StatusForbidden))
	})
	f.intend("allow")
	f.awaitCalls(f.dc(1), f.dc(3))
}
