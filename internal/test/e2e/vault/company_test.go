//go:build e2e

package vault

import (
	"crypto/tls"
	"fmt"
	"net"
	"testing"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/meshapp"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// Vault returns the company's root as part of the mesh's. Intentions allow every caller, so only TLS can refuse one.
func TestCompanyCertificatesStayOut(t *testing.T) {
	t.Parallel()
	v := startVault(t)
	v.mountUnderCompany("root")
	v.mountCompanyIntermediate("sibling")
	server := newAgent(t, "server", singleServer, vaultCA(v, "inter", object{"token": v.token(v.policy(managedMountsPolicy, "root", "inter"))}))
	check(t, server.ReservePorts("grpc"))
	server.restart()
	root := server.activeRoot().RootCert
	if len(parseChain(t, root)) != 2 {
		t.Fatalf("RootCert lacks the company's root:\n%s", root)
	}
	server.waitForSigning(root)
	web := meshapp.ClientTLS(t, server.API, "web").Certificates[0]
	webID := web.Leaf.URIs[0].String()
	outsiders := map[string]tls.Certificate{
		"a laptop of the company": v.issue("company", ""),
		"web from the company":    v.issue("company", webID),
		"web from a sibling CA":   v.issue("sibling", webID),
	}

	envoy := registerWithSidecar(server, "api")
	envoyproc.Start(t, server.Agent, "api-sidecar-proxy", "-grpc-addr="+server.Addr("grpc"))
	builtIn := registerWithSidecar(server, "db")
	start(t, "the proxy of db", server.Path, "connect", "proxy", "-http-addr", server.Addr("http"), "-sidecar-for", "db")
	for proxy, address := range map[string]string{"Envoy": envoy, "the built-in proxy": builtIn} {
		proccluster.Eventually(t, proxy+" admits web", func() error { return echoAs(web, address) })
		for name, certificate := range outsiders {
			if echoAs(certificate, address) == nil {
				t.Errorf("%s admits %s", proxy, name)
			}
		}
	}
}

// issue returns a client certificate from the CA in a mount, followed by that of the CA. The URI may be empty.
func (v *vaultServer) issue(mount, uri string) tls.Certificate {
	v.do("PUT", mount+"/roles/client", object{"allow_any_name": true, "allowed_uri_sans": "*", "key_type": "ec", "ttl": "1h"})
	issued := v.do("PUT", mount+"/issue/client", object{"common_name": "laptop.example.com", "uri_sans": uri})
	chain := fmt.Sprint(issued["certificate"], "\n", issued["issuing_ca"])
	return must(tls.X509KeyPair([]byte(chain), []byte(issued["private_key"].(string))))(v.t)
}

// registerWithSidecar starts and registers an echo service, and returns the address for its sidecar.
func registerWithSidecar(a *agent, service string) string {
	port := testport.Reserve(a.t)
	check(a.t, a.Call("PUT", "/v1/agent/service/register", object{
		"Name": service, "Address": "127.0.0.1", "Port": startEcho(a.t).Port,
		"Connect": object{"SidecarService": object{"Port": port, "Proxy": object{"Config": object{"envoy_stats_config_json": envoyproc.NoMetricTags}}}},
	}, nil))
	return fmt.Sprint("127.0.0.1:", port)
}

// echoAs calls a sidecar directly. It presents the certificate whichever CAs the sidecar asks for.
func echoAs(certificate tls.Certificate, address string) error {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: echoTimeout}, "tcp", address, &tls.Config{InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }})
	if err != nil {
		return err
	}
	return echoOver(conn)
}
