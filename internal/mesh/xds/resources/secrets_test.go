package resources

import (
	"fmt"
	"strings"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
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
			"secret{name:unnamed_cert_e3b0c442,...renewed...key", "secret{name:" + callersSecret + `,...root\nnext\n`,
			"listener{...tls_certificate_sds_secret_configs:[{name:unnamed_cert_e3b0c442,...{name:" + callersSecret + ",...require_client_certificate:true",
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

func TestChangeOfCallersChangesNoListener(t *testing.T) {
	for _, proxy := range []string{dbUpstream, ownListener} {
		snap := sidecarSnapshot(t, proxy)
		open := generateFor(t, snap, sinceGuards)
		snap.DefaultAllow = false
		snap.Intentions = []*configentry.Intention{{SourceName: "api", DestinationName: "web", Action: configentry.Allow}}
		named := generateFor(t, snap, sinceGuards)
		if renderLines(t, "", open.Listeners) != renderLines(t, "", named.Listeners) || hasLine(renderSet(t, open), "secret{...match_typed") {
			t.Errorf("got:\n%s\nand then:\n%s", renderSet(t, open), renderSet(t, named))
		}
		// Envoy would add a list in the shared secret to the identities that it accepts from upstreams.
		if text := renderSet(t, named); !hasLine(text, "secret{name:"+callersSecret+",...svc/api$") || hasLine(text, "secret{name:"+rootsSecret+",...svc/api$") {
			t.Errorf("got:\n%s", text)
		}
	}
}

func TestOnlyFirstCertificateOfRootIsTrusted(t *testing.T) {
	chain := func(name string) string {
		const format = "-----BEGIN CERTIFICATE-----\n%s\n-----END CERTIFICATE-----\n"
		return fmt.Sprintf(format+format, name, "company")
	}
	snap := sidecarSnapshot(t, dbUpstream)
	snap.Roots.Roots = []*ca.Root{{RootCert: chain("old")}, {RootCert: chain("new")}}
	for _, envoy := range []Series{Unknown, sinceMeshSecrets} {
		text := renderSet(t, generateFor(t, snap, envoy))
		if strings.Contains(text, "company") || !hasLine(text, `\nold\n...\nnew\n`) {
			t.Errorf("Envoy %s got:\n%s", envoy, text)
		}
	}
}

func TestSecretsOfLinkedServices(t *testing.T) {
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{
		"each has its own": {
			envoy: sinceMeshSecrets, spec: `"Services":[{"Name":"db"},{"Name":"legacy"}]`,
			want: []string{
				"secret{name:unnamed_cert_e3b0c442/db,...leaf-db", "secret{name:unnamed_cert_e3b0c442/legacy,...leaf-legacy",
				"server_names:[db...{name:unnamed_cert_e3b0c442/db,...server_names:[legacy...{name:unnamed_cert_e3b0c442/legacy,",
			},
			absent: []string{"listener{...leaf-"},
		},
	})
}
