package resources

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
)

// A gatewayCase has the fields of the gateway's config entry and Proxy.Config, other entries, and patterns for hasLine.
type gatewayCase struct {
	envoy                 Series // Unknown if zero
	spec, config          string
	entries, want, absent []string
}

func runGatewayCases(t *testing.T, kind string, cases map[string]gatewayCase) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				entries := append([]string{httpDefaults, `{"Kind":"service-defaults","Name":"db","Protocol":"tcp"}`}, c.entries...)
				if c.spec != "" {
					entries = append(entries, `{"Kind":"`+kind+`","Name":"gw",`+c.spec+`}`)
				}
				s := newGatewayServer(t, entries...)
				snap := s.watch(kind, c.config)()
				set, err := Generate(snap, cmp.Or(c.envoy, Unknown))
				s.check(err)
				text := renderSet(t, set)
				for _, pattern := range c.want {
					if !hasLine(text, pattern) {
						t.Errorf("missing %s in\n%s", pattern, text)
					}
				}
				for _, pattern := range c.absent {
					if hasLine(text, pattern) {
						t.Errorf("unexpected %s in\n%s", pattern, text)
					}
				}
				endpoints, err := Endpoints(snap)
				s.check(err)
				if renderLines(t, "", endpoints) != renderLines(t, "", set.Endpoints) {
					t.Error("Endpoints and Generate differ")
				}
			})
		})
	}
}

func TestIngressGateway(t *testing.T) {
	runGatewayCases(t, catalog.IngressGateway, map[string]gatewayCase{
		"wildcard and limits": {
			spec:   `"Defaults":{"MaxConnections":5,"MaxPendingRequests":6},"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"*","MaxConnections":7}]}]`,
			want:   []string{"domains:[web.ingress.*,web.ingress.*:80]", "max_connections:7,max_pending_requests:6"},
			absent: []string{"legacy", "DownstreamTlsContext"},
		},
		"default passive health check": {
			spec: `"Defaults":{"PassiveHealthCheck":{"MaxFailures":3}},"Listeners":[{"Port":80,"Services":[{"Name":"db"}]}]`,
			want: []string{"outlier_detection:{consecutive_5xx:3}"},
		},
		"inherited SDS": {
			spec: `"TLS":{"TLSMinVersion":"TLSv1_3","SDS":{"ClusterName":"vault","CertResource":"shared"}},"Listeners":[{"Port":80,"Protocol":"http",
				"Services":[{"Name":"api"},{"Name":"web","Hosts":["w.test","w.test:80"],"TLS":{"SDS":{"CertResource":"own"}}}]}]`,
			want: []string{"server_names:[w.test]...route_config_name:80_web...TLSv1_3...name:own...cluster_name:vault...name:shared...tls_inspector", "domains:[w.test,w.test:80]"},
		},
		"incomplete SDS": {
			spec: `"Listeners":[{"Port":80,"TLS":{"SDS":{"ClusterName":"vault"}},"Services":[{"Name":"db"}]}]`,
			want: []string{"port 80 is not served"}, absent: []string{"listener{"},
		},
		"host that the CA refuses": {
			spec: `"TLS":{"Enabled":true},"Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"web","Hosts":["server.dc1.consul"]}]}]`,
			want: []string{"DownstreamTlsContext...leaf-gw"},
		},
	})
}

func TestDeletedIngressDefaultsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entry = `{"Kind":"ingress-gateway","Name":"gw",%s"Listeners":[{"Port":80,"Services":[{"Name":"db"}]}]}`
		s := newGatewayServer(t)
		snapshot := s.watch(catalog.IngressGateway, "")
		for _, defaults := range []string{`"Defaults":{"MaxConnections":5},`, ""} {
			s.put(fmt.Sprintf(entry, defaults))
			set, err := Generate(snapshot(), Unknown)
			s.check(err)
			if text := renderSet(t, set); !hasLine(text, "cluster{name:db") || hasLine(text, "max_connections:5") != (defaults != "") {
				t.Errorf("with %q, got\n%s", defaults, text)
			}
		}
	})
}

func TestIngressCertificateIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGatewayServer(t, httpDefaults, `{"Kind":"ingress-gateway","Name":"gw",
			"Listeners":[{"Port":80,"Protocol":"http","TLS":{"Enabled":true},"Services":[{"Name":"web","Hosts":["w.test:80"]}]}]}`)
		snapshot := s.watch(catalog.IngressGateway, "")
		first := snapshot().Leaf
		pair, err := tls.X509KeyPair([]byte(first.CertPEM), []byte(first.PrivateKeyPEM))
		s.check(err)
		if got := strings.Join(pair.Leaf.DNSNames, " "); got != "*.ingress.consul. *.ingress.dc1.consul. w.test" {
			t.Errorf("DNS names are %s", got)
		}
		time.Sleep(time.Until(pair.Leaf.NotAfter) - time.Hour)
		if snapshot().Leaf.CertPEM == first.CertPEM {
			t.Error("the certificate was not renewed")
		}
	})
}

func TestTerminatingGateway(t *testing.T) {
	runGatewayCases(t, catalog.TerminatingGateway, map[string]gatewayCase{
		"wildcard, subset and destination": {
			spec: `"Services":[{"Name":"*","CAFile":"ca.pem","SNI":"ext.test"}]`,
			entries: []string{
				`{"Kind":"service-resolver","Name":"legacy","Subsets":{"v1":{}}}`,
				`{"Kind":"service-intentions","Name":"legacy","Sources":[{"Name":"web","Action":"allow"}]}`,
				`{"Kind":"service-defaults","Name":"ext","Destination":{"Addresses":["ext.test"],"Port":443}}`,
			},
			want: []string{
				"server_names:[v1.legacy...svc/web...leaf-legacy...require_client_certificate:true", "auto_host_rewrite:true",
				"cluster{name:destination.ext-test.ext...LOGICAL_DNS...filename:ca.pem...sni:ext.test", "server_names:[destination.ext-test.ext.",
			},
			absent: []string{"cluster{name:ext.", "sni_cluster", "},{filters:", "default_filter_chain"}, // every chain matches an SNI
		},
		"no linked service": {want: []string{"listener{name:default:...rules:{}...cluster:unsupported_config"}, absent: []string{"sni_cluster"}},
		"path intention": {
			spec:    `"Services":[{"Name":"legacy"}]`,
			entries: []string{`{"Kind":"service-intentions","Name":"legacy","Sources":[{"Name":"web","Permissions":[{"Action":"allow","HTTP":{"PathPrefix":"/public/"}}]}]}`},
			want:    []string{"prefix:/public/...normalize_path:true"},
		},
		"no certificate": {spec: `"Services":[{"Name":"forbidden"},{"Name":"db"}]`, want: []string{"connect_authz...leaf-db"}, absent: []string{"forbidden"}},
	})
}

type withoutDB struct{ acl.Authorizer }

func (withoutDB) Allow(_ acl.Resource, name string, _ acl.Access) bool { return name != "db" }

func TestLinkedServiceKeyNeedsWriteOnStreamToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGatewayServer(t, `{"Kind":"terminating-gateway","Name":"gw","Services":[{"Name":"db"},{"Name":"legacy"}]}`)
		s.stream = withoutDB{acl.AllowAll()}
		set, err := Generate(s.watch(catalog.TerminatingGateway, "")(), Unknown)
		s.check(err)
		if text := renderSet(t, set); hasLine(text, "leaf-db") || !hasLine(text, "leaf-legacy") || !hasLine(text, `"db" is not served`) {
			t.Errorf("want only the certificate of legacy, and a warning about db, in\n%s", text)
		}
	})
}

func TestMeshGateway(t *testing.T) {
	runGatewayCases(t, catalog.MeshGatewayKind, map[string]gatewayCase{
		"services and datacenters": {
			config:  `"connect_timeout_ms":2000,"envoy_gateway_remote_tcp_enable_keepalive":true,"envoy_gateway_remote_tcp_keepalive_time":"30"`,
			entries: []string{`{"Kind":"service-resolver","Name":"web","Subsets":{"v2":{"Filter":"Service.Port == 2"}},"LoadBalancer":{"Policy":"maglev"}}`},
			want:    []string{"endpoints{cluster_name:web...192.0.2.1", "cluster{name:v2.web.", "cluster{name:dc2...2s...keepalive_time:30", "server_names:[*.dc2."},
			absent:  []string{"legacy", "MAGLEV", "cluster_name:v2.web...192.0.2.1"},
		},
		"bind addresses": {
			config: `"envoy_mesh_gateway_no_default_bind":true,"envoy_gateway_bind_tagged_addresses":true,
				"envoy_gateway_bind_addresses":[{"extra":[{"address":"192.0.2.8","port":1}]},{"repeated":{"Address":"192.0.2.9","Port":443}}]`,
			want: []string{"name:wan:192.0.2.9:443", "name:extra:192.0.2.8:1"}, absent: []string{"name:default:", "repeated"},
		},
	})
}

func TestMeshGatewayDuringServerUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newGatewayServer(t)
		s.olderRelease.Store(true)
		snapshot := s.watch(catalog.MeshGatewayKind, "")
		expect := func(listedNames bool) {
			t.Helper()
			if got := snapshot().MeshGateway.Services; len(got) != 1 || got[0].Name != "web" || s.listedNames.Load() != listedNames {
				t.Fatalf("got services %+v, listed by name: %v", got, s.listedNames.Load())
			}
		}
		expect(false)
		time.Sleep(6 * time.Minute)
		expect(false)
		s.olderRelease.Store(false)
		time.Sleep(6 * time.Minute)
		expect(true)
	})
}

func inlineCertificate(t *testing.T, name string) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: []string{"a.test"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf(`{"Kind":"inline-certificate","Name":%q,"Certificate":%q,"PrivateKey":%q}`, name,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
}

func TestAPIGateway(t *testing.T) {
	const jwt, toWeb = `{"JWT":{"Providers":[{"Name":"idp"}]}}`, `"Services":[{"Name":"web"}]`
	const certificate = `,"TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":"c"}]}`
	const files = `{"Kind":"file-system-certificate","Name":"c","Certificate":"c.pem","PrivateKey":"k.pem"}`
	const mergeSlashes = `{"Kind":"mesh","HTTP":{"Incoming":{"RequestNormalization":{"MergeSlashes":true}}}}`
	listener := func(fields string) string {
		return `"Listeners":[{"Name":"l","Port":80,"Protocol":"http"` + fields + `}]`
	}
	route := func(rules string, others ...string) []string {
		return append(others, `{"Kind":"http-route","Name":"r","Parents":[{"Name":"gw"}],"Rules":[{`+rules+`}]}`)
	}
	tcpRoute := func(name string) string {
		return `{"Kind":"tcp-route","Name":"` + name + `","Parents":[{"Name":"gw"}],"Services":[{"Name":"db"}]}`
	}
	closed := func(spec, warning string, entries ...string) gatewayCase {
		return gatewayCase{spec: spec, entries: route(toWeb, entries...), want: []string{warning}, absent: []string{"listener{"}}
	}
	runGatewayCases(t, catalog.APIGateway, map[string]gatewayCase{
		"precedence and JWT filter": {
			spec: listener(""),
			entries: route(toWeb + `},{"Matches":[{"Path":{"Match":"prefix","Value":"/admin"}}],"Filters":` + jwt + `,` + toWeb +
				`},{"Matches":[{"Path":{"Match":"exact","Value":"/a"},"Query":[{"Match":"exact","Name":"q","Value":"1"}]}],"Filters":{"RetryFilter":{"NumRetries":2}},` + toWeb),
			want: []string{"path:/a,...exact:1...num_retries:2...{prefix:/admin},direct_response:{status:403}...{prefix:/},route:", "JWT filters are not supported"},
		},
		"precedence of a path with escapes": {
			spec: listener(""),
			entries: route(`"Matches":[{"Path":{"Match":"prefix","Value":"/%7Euser"}}],` + toWeb +
				`},{"Matches":[{"Path":{"Match":"prefix","Value":"/~user/a"}}],"Filters":` + jwt + `,` + toWeb),
			want: []string{"{prefix:/~user/a},direct_response:{status:403}...{prefix:/~user},route:", "JWT filters are not supported"},
		},
		"normalization": {
			spec: listener(""), entries: route(toWeb, mergeSlashes),
			want: []string{"normalize_path:true...merge_slashes:true"}, absent: []string{"status:400"},
		},
		"escaped dot segments before rules for paths": {
			spec: listener(""), entries: route(`"Matches":[{"Path":{"Match":"prefix","Value":"/public/"}}],` + toWeb),
			want: []string{"normalize_path:true", "routes:[{match:{safe_regex:...direct_response:{status:400}...{prefix:/public/}"},
		},
		"nested split": {
			spec: listener(""),
			entries: route(`"Services":[{"Name":"web"},{"Name":"api","Filters":{"Headers":[{"Remove":["x"]}]}}]`,
				`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":80},{"Weight":20,"Service":"beta"}]}`),
			want: []string{"name:web...weight:4000...name:beta...weight:1000...name:api...weight:5000,request_headers_to_remove:[x]"},
		},
		"shared port": {
			spec:    listener(certificate + `},{"Name":"m","Port":80,"Protocol":"http","Hostname":"m.test"` + certificate),
			entries: route(toWeb, files),
			want: []string{"domains:[m.test,m.test:80]...domains:[*,*:80]", "tls_certificate_sds_secret_configs:[{name:c,sds_config:{ads:{},resource_api_version:V3}}]",
				"secret{name:c,tls_certificate:{certificate_chain:{filename:c.pem},private_key:{filename:k.pem}}}"},
			absent: []string{"listener{...c.pem"},
		},
		"inline and file certificate": {
			spec:    listener(`,"TLS":{"Certificates":[{"Kind":"file-system-certificate","Name":"c"},{"Kind":"inline-certificate","Name":"c"}]}`),
			entries: route(toWeb, files, inlineCertificate(t, "c")),
			want:    []string{"secret_configs:[{name:c,...{name:inline-certificate/c,", "secret{name:inline-certificate/c...inline_string"},
			absent:  []string{"listener{...tls_certificates"},
		},
		"TLS and plaintext on a port": closed(listener(`},{"Name":"m","Port":80,"Protocol":"http"`+certificate), "port 80 is not served", files),
		"missing certificate":         closed(listener(certificate), `certificate "c" does not exist`),
		"JWT policy":                  closed(listener(`,"Default":`+jwt), "JWT policies are not supported"),
		"TCP conflict":                closed(`"Listeners":[{"Name":"l","Port":80,"Protocol":"tcp"}]`, "more than one tcp-route", tcpRoute("a"), tcpRoute("b")),
	})
}
