package config

import (
	"strings"
	"testing"
)

func TestGatewayFederationKeys(t *testing.T) {
	const (
		base = `server = true data_dir = "/tmp/x" bind_addr = "127.0.0.1" datacenter = "dc2" primary_datacenter = "dc1"
			primary_gateways = ["192.0.2.1:443"] connect { enable_mesh_gateway_wan_federation = true }`
		certificates = `tls { defaults { ca_file = "ca.pem" cert_file = "cert.pem" key_file = "key.pem" }
			internal_rpc { verify_server_hostname = true } }`
		unverified = ` tls { internal_rpc { verify_server_hostname = false } }`
		noEffect   = GatewayFederationKey + ": has no effect: "
	)
	for name, c := range map[string]struct {
		hcl, warning string
		wants        bool
	}{
		"secondary":       {hcl: certificates, wants: true},
		"primary":         {hcl: certificates + ` primary_datacenter = "dc2"`, warning: "primary_gateways: has no effect in the primary", wants: true},
		"without the key": {hcl: certificates + ` connect { enable_mesh_gateway_wan_federation = false }`, warning: "primary_gateways: has no effect without"},
		"unverified":      {hcl: certificates + unverified, warning: "should be used with", wants: true},
		"client":          {hcl: certificates + ` server = false`, warning: noEffect + "only servers"},
		"retry_join_wan":  {hcl: certificates + ` retry_join_wan = ["192.0.2.2"]`, warning: noEffect + "retry_join_wan"},
		"no mesh":         {hcl: certificates + ` connect { enabled = false }`, warning: noEffect + "connect.enabled"},
		"no WAN port":     {hcl: certificates + ` ports { serf_wan = -1 }`, warning: noEffect + "ports.serf_wan"},
		"no certificate":  {hcl: `tls { defaults { ca_file = "ca.pem" } }`, warning: noEffect + "gateway federation needs tls"},
		"no CA":           {hcl: `tls { defaults { cert_file = "cert.pem" key_file = "key.pem" } }`, warning: noEffect + "gateway federation needs tls"},
		"enrolled":        {hcl: certificates + ` primary_datacenter = "dc2" enrollment { enabled = true }`, warning: noEffect + "enrolled servers"},
	} {
		l := mustLoad(t, Options{Fragments: []string{base, c.hcl}})
		warnings := strings.Join(l.Warnings, "\n")
		if !strings.Contains(warnings, c.warning) || (c.warning == "" && strings.Contains(warnings, "gateway")) || len(l.NoEffect) > 0 {
			t.Errorf("%s: got the warnings %q and %v, want %q", name, warnings, l.NoEffect, c.warning)
		}
		checkEqual(t, name+": wants", l.Config.WantsGatewayFederation(), c.wants)
	}
}
