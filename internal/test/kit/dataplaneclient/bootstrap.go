package dataplaneclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"

	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"google.golang.org/grpc"

	"lictor/internal/test/kit/proccluster"
)

// Params are the parameters of Envoy's bootstrap configuration.
type Params = pbdataplane.GetEnvoyBootstrapParamsResponse

type object = map[string]any

// Bootstrap waits for a server, and requests the parameters once. Any error stops the client.
func (c *Client) Bootstrap() (params *Params, err error) {
	ctx, cancel := context.WithTimeout(c.ctx, proccluster.Timeout)
	defer cancel()
	select {
	case <-c.started:
	case <-ctx.Done():
		c.stop()
		return nil, fmt.Errorf("no server accepted the client: %v", c.Status().Failures)
	}
	o := c.options
	//lint:ignore SA1019 consul-dataplane sends both IDs
	request := &pbdataplane.GetEnvoyBootstrapParamsRequest{ServiceId: o.ProxyID, ProxyId: o.ProxyID,
		NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeName{NodeName: o.NodeName}}
	if o.NodeID != "" {
		request.NodeSpec = &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeId{NodeId: o.NodeID}
	}
	err = c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		params, err = pbdataplane.NewDataplaneServiceClient(conn).GetEnvoyBootstrapParams(ctx, request)
		return err
	})
	if err != nil {
		c.stop()
	}
	return params, err
}

// EnvoyConfig returns Envoy's bootstrap file. ads is the address from ServeADS. Of the proxy's Config, it uses only envoy_stats_config_json.
func (c *Client) EnvoyConfig(p *Params, ads, admin string) ([]byte, error) {
	const cluster = "consul-dataplane"
	accessLogs := []json.RawMessage{}
	for _, logger := range p.GetAccessLogs() {
		accessLogs = append(accessLogs, json.RawMessage(logger))
	}
	source := object{"ads": object{}, "resource_api_version": "V3", "initial_fetch_timeout": "0s"}
	return json.Marshal(object{
		"admin": object{"address": socketAddress(admin), "access_log": accessLogs},
		"node": object{"id": c.options.ProxyID, "cluster": p.GetIdentity(),
			"metadata": object{"node_name": p.GetNodeName(), "namespace": p.GetNamespace(), "partition": p.GetPartition()}},
		// As in Consul's bootstrap files. With its default limit, Envoy 1.36 rejects the regular expressions of HTTP listeners.
		"layered_runtime": object{"layers": []object{{"name": "base", "static_layer": object{"re2.max_program_size.error_level": 1 << 20}}}},
		"stats_config":    json.RawMessage(cmp.Or(p.GetConfig().GetFields()["envoy_stats_config_json"].GetStringValue(), "{}")),
		"static_resources": object{"clusters": []object{{"name": cluster, "type": "STATIC", "connect_timeout": "5s",
			"typed_extension_protocol_options": object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": object{
				"@type":                "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",
				"explicit_http_config": object{"http2_protocol_options": object{}}}},
			"load_assignment": object{"cluster_name": cluster,
				"endpoints": []object{{"lb_endpoints": []object{{"endpoint": object{"address": socketAddress(ads)}}}}}}}}},
		"dynamic_resources": object{"lds_config": source, "cds_config": source, "ads_config": object{
			"api_type": "DELTA_GRPC", "transport_api_version": "V3", "grpc_services": []object{{"envoy_grpc": object{"cluster_name": cluster}}}}},
	})
}

func socketAddress(address string) object {
	a := netip.MustParseAddrPort(address)
	return object{"socket_address": object{"address": a.Addr().String(), "port_value": a.Port()}}
}
