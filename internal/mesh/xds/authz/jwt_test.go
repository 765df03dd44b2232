package authz

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"

	"lictor/internal/mesh/configentry"
)

func policyWithKeys(keys *configentry.KeySet) Policy {
	return Policy{
		Providers: map[string]*configentry.Provider{"idp": {JSONWebKeySet: keys}},
		Intentions: []*configentry.Intention{{SourceName: "api", DestinationName: "web", Action: "allow",
			JWT: &configentry.JWTRequirement{Providers: []*configentry.JWTProviderRef{{Name: "idp"}}}}},
	}
}

func TestUnusableProviderDeniesWithWarning(t *testing.T) {
	for want, keys := range map[string]*configentry.KeySet{
		"not found":    nil,
		"JSON":         {Local: &configentry.LocalKeys{JWKS: "////"}},
		`"keys" list`:  inlineKeys(`{"kty":"oct","k":"c2VjcmV0"}`),
		"invalid port": {Remote: &configentry.RemoteKeys{URI: "https://idp.test:70000"}},
	} {
		p := policyWithKeys(keys)
		if got := strings.Join(p.Warnings(true), "\n"); !strings.Contains(got, want) {
			t.Errorf("got warnings %q, want %q", got, want)
		}
		if filters, err := p.HTTPFilters(); err != nil || len(filters) != 1 || len(p.rules(true).Policies) > 0 {
			t.Errorf("%s: got %v, %v, want only an RBAC filter that allows nothing", want, filters, err)
		}
	}
}

func TestHostOfRemoteKeysIsVerifiedWithTrustedCA(t *testing.T) {
	for host, want := range map[string]string{"IdP.test.": "DNS idp.test", "192.0.2.1": "IP_ADDRESS 192.0.2.1", "[2001:DB8:0::1]": "IP_ADDRESS 2001:db8::1"} {
		keys := new(configentry.KeySet)
		text := `{"Remote":{"URI":"https://` + host + `/keys","JWKSCluster":{"TLSCertificates":{"TrustedCA":{"Filename":"/ca.pem"}}}}}`
		if err := json.Unmarshal([]byte(text), keys); err != nil {
			t.Fatal(err)
		}
		clusters, err := JWKSClusters(policyWithKeys(keys).Providers)
		if err != nil {
			t.Fatal(err)
		}
		tls := new(tlsv3.UpstreamTlsContext)
		if err := clusters[0].TransportSocket.GetTypedConfig().UnmarshalTo(tls); err != nil {
			t.Fatal(err)
		}
		names := tls.CommonTlsContext.GetValidationContext().MatchTypedSubjectAltNames
		if len(names) != 1 || names[0].SanType.String()+" "+names[0].Matcher.GetExact() != want {
			t.Errorf("%s: got %v", host, names)
		}
	}
}

func TestRemoteKeysAreVerifiedByDefault(t *testing.T) {
	p := policyWithKeys(&configentry.KeySet{Remote: &configentry.RemoteKeys{URI: "https://idp.test/keys", CacheDuration: configentry.Nanoseconds(time.Minute)}})
	clusters, err := JWKSClusters(p.Providers)
	if err != nil || len(clusters) != 1 || clusters[0].GetType() != clusterv3.Cluster_STRICT_DNS {
		t.Fatalf("got %v, %v", clusters, err)
	}
	tls := new(tlsv3.UpstreamTlsContext)
	if err := clusters[0].TransportSocket.GetTypedConfig().UnmarshalTo(tls); err != nil {
		t.Fatal(err)
	}
	if v := tls.CommonTlsContext.GetValidationContext(); tls.Sni != "idp.test" || v.TrustedCa.GetFilename() != systemRoots || v.MatchTypedSubjectAltNames[0].Matcher.GetExact() != "idp.test" {
		t.Errorf("got %v", tls)
	}
	if remote := p.jwtAuthentication().Providers["idp"].GetRemoteJwks(); remote.HttpUri.GetCluster() != clusters[0].Name || remote.CacheDuration.AsDuration() != time.Minute {
		t.Errorf("got %v", remote)
	}
}

func inlineKeys(text string) *configentry.KeySet {
	return &configentry.KeySet{Local: &configentry.LocalKeys{JWKS: base64.StdEncoding.EncodeToString([]byte(text))}}
}

func TestInlineJWKSNeedsAUsableKey(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	point, err := private.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	ec := fmt.Sprintf(`"kty":"EC","x":%q,"y":%q`, encode(point[1:33]), encode(point[33:]))
	for keys, usable := range map[string]bool{
		``: false, `1`: false,
		`{"kty":"oct","k":"c2VjcmV0cw=="}`:                               true,
		`{"kty":"other"},{"kty":"RSA","n":"AQAB","e":"AQAB"}`:            true,
		`{"kty":"RSA","e":"AQAB"}`:                                       false,
		`{"kty":"RSA","alg":"HS256","n":"AQAB","e":"AQAB"}`:              false,
		`{` + ec + `,"crv":"P-256","alg":"ES256"}`:                       true,
		`{` + ec + `,"crv":"P-384"}`:                                     false,
		`{"kty":"OKP","crv":"Ed25519","x":"` + encode(point[:32]) + `"}`: true,
		`{"kty":"OKP","crv":"Ed25519","x":"AQAB"}`:                       false,
	} {
		p := policyWithKeys(inlineKeys(`{"keys":[` + keys + `]}`))
		if sent, allowed := p.jwtAuthentication() != nil, len(p.rules(true).Policies) > 0; sent != usable || allowed != usable {
			t.Errorf("%s: sent=%t allowed=%t, want %t", keys, sent, allowed, usable)
		}
	}
}

func TestClockSkewIsSentAsConfigured(t *testing.T) {
	p := policyWithKeys(&configentry.KeySet{Local: &configentry.LocalKeys{Filename: "keys"}})
	for _, seconds := range []int{5, 30} {
		p.Providers["idp"].ClockSkewSeconds = seconds
		if got := p.jwtAuthentication().Providers["idp"].ClockSkewSeconds; int(got) != seconds {
			t.Errorf("got %d, want %d", got, seconds)
		}
	}
}

func TestKeyFetchAlwaysHasATimeout(t *testing.T) {
	for ms, want := range map[int]time.Duration{0: 5 * time.Second, 20000: 20 * time.Second} {
		p := policyWithKeys(&configentry.KeySet{Remote: &configentry.RemoteKeys{URI: "http://idp.test/keys", RequestTimeoutMs: ms}})
		if got := p.jwtAuthentication().Providers["idp"].GetRemoteJwks().HttpUri.Timeout.AsDuration(); got != want {
			t.Errorf("RequestTimeoutMs %d: got %s, want %s", ms, got, want)
		}
	}
}

// keyServerTLS returns the TLS settings for a JWKS server at https://idp.test.
func keyServerTLS(t *testing.T, trust *configentry.KeyTLS) *tlsv3.UpstreamTlsContext {
	t.Helper()
	remote := &configentry.RemoteKeys{URI: "https://idp.test/keys", JWKSCluster: &configentry.KeyCluster{TLSCertificates: trust}}
	clusters, err := JWKSClusters(policyWithKeys(&configentry.KeySet{Remote: remote}).Providers)
	if err != nil {
		t.Fatal(err)
	}
	tls := new(tlsv3.UpstreamTlsContext)
	if err := clusters[0].TransportSocket.GetTypedConfig().UnmarshalTo(tls); err != nil {
		t.Fatal(err)
	}
	return tls
}

func TestCertificateProviderInstanceDoesNotDisableVerification(t *testing.T) {
	got := keyServerTLS(t, &configentry.KeyTLS{CaCertificateProviderInstance: &configentry.KeyTLSInstance{CertificateName: "ROOTCA"}})
	if want := keyServerTLS(t, nil); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestKeyServerMayRequireTLS13(t *testing.T) {
	if params := keyServerTLS(t, nil).CommonTlsContext.TlsParams; params.GetTlsMaximumProtocolVersion() != tlsv3.TlsParameters_TLSv1_3 {
		t.Errorf("got %v", params)
	}
}
