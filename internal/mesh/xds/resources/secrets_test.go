package resources

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/proxystate"
)

const ownListener = `{"Config":{"envoy_public_listener_json":"{\"name\":\"own\",\"address\":{\"pipe\":{\"path\":\"/s\"}},\"filter_chains\":[{}]}"}}`

func generateFor(t *testing.T, snap *proxystate.Snapshot, envoy Series) Set {
	t.Helper()
	set, err := Generate(snap, envoy)
	if err != nil || len(set.Errors) > 0 {
		t.Fatal(err, set.Errors)
	}
	return set
}

func TestRenewalAndRotationChangeOnlySecrets(t *testing.T) {
	for _, proxy := range []string{dbUpstream, ownListener} {
		snap := sidecarSnapshot(t, proxy)
		before := generateFor(t, snap, sinceMeshSecrets)
		snap.Leaf = &ca.Leaf{CertPEM: "renewed", PrivateKeyPEM: "key"}
		snap.Roots.Roots = append(snap.Roots.Roots, &ca.Root{RootCert: "next"})
		after := generateFor(t, snap, sinceMeshSecrets)
		rest := func(set Set) string { return renderLines(t, "", set.Clusters) + renderLines(t, "", set.Listeners) }
		if rest(before) != rest(after) {
			t.Errorf("the clusters and listeners changed from\n%s\nto\n%s", rest(before), rest(after))
		}
		text := renderSet(t, after)
		for _, pattern := range []string{
			"secret{name:unnamed_cert_e3b0c442,...renewed...key", `secret{name:unnamed_ca_cert_e3b0c442,...root\nnext\n`,
			"listener{...tls_certificate_sds_secret_configs:[{name:unnamed_cert_e3b0c442,...{name:unnamed_ca_cert...require_client_certificate:true",
		} {
			if !hasLine(text, pattern) {
				t.Errorf("missing %s in\n%s", pattern, text)
			}
		}
	}
}

func TestUpstreamIdentityIsCheckedWithSecrets(t *testing.T) {
	text := renderSet(t, generateFor(t, sidecarSnapshot(t, dbUpstream), sinceMeshSecrets))
	if !hasLine(text, "cluster{name:db...default_validation_context:{match_typed_subject_alt_names:...svc/db}...{name:unnamed_ca_cert_e3b0c442,") {
		t.Errorf("the identity of db is not checked in\n%s", text)
	}
}

func TestOlderAndUnknownProxiesGetInlineCertificates(t *testing.T) {
	for _, envoy := range []Series{Recommended, Unknown} {
		set := generateFor(t, sidecarSnapshot(t, dbUpstream), envoy)
		if len(set.Secrets) > 0 || !hasLine(renderSet(t, set), `listener{name:public_listener...inline_string:leaf`) {
			t.Errorf("Envoy %s got:\n%s", envoy, renderSet(t, set))
		}
	}
}

// A secret for each service renames the gauge of the expiry, and leaves gauges behind that alerts take for expired certificates.
func TestSecretsOfLinkedServices(t *testing.T) {
	const one, two = `"Services":[{"Name":"db"}]`, `"Services":[{"Name":"db"},{"Name":"legacy"}]`
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{
		"one is inline, so that a second link does not drain it": {
			envoy: sinceMeshSecrets, spec: one,
			want:   []string{"listener{...server_names:[db...leaf-db"},
			absent: []string{"secret{", "sds_secret_config"},
		},
		"several are inline": {
			envoy: sinceMeshSecrets, spec: two,
			want:   []string{"listener{...server_names:[db...leaf-db...server_names:[legacy...leaf-legacy"},
			absent: []string{"secret{", "sds_secret_config"},
		},
		"each has its own on request": {
			envoy: sinceMeshSecrets, spec: two, config: `"envoy_gateway_secret_per_service":true`,
			want: []string{
				"secret{name:unnamed_cert_e3b0c442/db,...leaf-db", "secret{name:unnamed_cert_e3b0c442/legacy,...leaf-legacy",
				"server_names:[db...{name:unnamed_cert_e3b0c442/db,...server_names:[legacy...{name:unnamed_cert_e3b0c442/legacy,",
			},
			absent: []string{"listener{...leaf-"},
		},
	})
}
