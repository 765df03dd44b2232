package resources

import (
	"testing"

	"lictor/catalog"
)

func TestTerminatingGatewayOffersTLS13(t *testing.T) {
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{"linked service": {
		spec: `"Services":[{"Name":"legacy","CAFile":"ca.pem"}]`, want: []string{"cluster{name:legacy...tls_params:{tls_maximum_protocol_version:TLSv1_3}"},
	}})
}

func TestSidecarOffersTLS13IfTheMeshRequiresIt(t *testing.T) {
	for settings, want := range map[string]string{
		`"Incoming":{"TLSMinVersion":"TLSv1_2"}`: "{}",
		`"Incoming":{"TLSMinVersion":"TLSv1_3"}`: "{tls_maximum_protocol_version:TLSv1_3}",
		`"Outgoing":{"TLSMinVersion":"TLSv1_3"}`: "{tls_minimum_protocol_version:TLSv1_3,tls_maximum_protocol_version:TLSv1_3}",

		`"Incoming":{"TLSMinVersion":"TLSv1_3"},"Outgoing":{"TLSMaxVersion":"TLSv1_2"}`: "{tls_maximum_protocol_version:TLSv1_2}",
	} {
		requireLines(t, sidecarSnapshot(t, dbUpstream, `{"Kind":"mesh","Name":"mesh","TLS":{`+settings+`}}`), "cluster{name:db...tls_params:"+want)
	}
}
