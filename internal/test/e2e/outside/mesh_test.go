//go:build e2e && linux

package outside

import (
	"fmt"
	"net"
	"net/http"

	"lictor/internal/test/kit/fakevault"
)

// vaultConfiguration returns work that makes Vault the CA. Each repetition checks the configuration against Vault.
func vaultConfiguration(h *host, f fault) work {
	vault := fakevault.New(h.t)
	config := object{"Provider": "vault", "Config": object{"Address": h.web(f, "https", vault.ServeHTTP), "TLSSkipVerify": true,
		"Token": vault.Token(), "RootPKIPath": "root", "IntermediatePKIPath": "intermediate"}}
	return work{try: func() error { return h.agent.Call("PUT", "/v1/connect/ca/configuration", config, nil) }}
}

// vaultSigning returns work that requests a leaf certificate for a new service, with Vault as the active CA.
func vaultSigning(h *host, f fault) work {
	services := 0
	return work{start: vaultConfiguration(h, f).try, try: func() error {
		services++
		return h.agent.Call("GET", fmt.Sprint("/v1/agent/connect/ca/leaf/app", services), nil, nil)
	}}
}

// peering stages another cluster that the agent dials through a target. The work succeeds while the peering is active.
func peering(h *host, f fault) work {
	peer := h.newServer("peer")
	peer.Set(object{"datacenter": "dc2"})
	h.must(peer.ReservePorts("grpc_tls"))
	h.must(peer.StartWithCA())
	addr := h.target(f, false, serveEach(func(c net.Conn) { forward(c, peer.Addr("grpc_tls")) }))
	return work{
		start: func() error {
			var token struct{ PeeringToken string }
			if err := peer.Call("POST", "/v1/peering/token", object{"PeerName": "agent", "ServerExternalAddresses": []string{addr}}, &token); err != nil {
				return err
			}
			return h.agent.Call("POST", "/v1/peering/establish", object{"PeerName": "peer", "PeeringToken": token.PeeringToken}, nil)
		},
		try: func() error {
			var peering struct{ State string }
			if err := h.agent.Call("GET", "/v1/peering/peer", nil, &peering); err != nil || peering.State == "ACTIVE" {
				return err
			}
			return fmt.Errorf("the peering is %s", peering.State)
		},
	}
}

// prometheus stages the source of the topology's traffic. Each attempt names a new service, so that the cache cannot serve it.
func prometheus(h *host, f fault) work {
	url := h.web(f, "https", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status": "success", "data": {"result": []}}`)
	})
	h.agent.Set(object{"ui_config": object{"service_metrics": true, "metrics_proxy": object{"base_url": url}}})
	attempts := 0
	return work{try: func() error {
		attempts++
		return h.agent.Call("GET", fmt.Sprint("/v1/internal/ui/service-metrics/web", attempts), nil, nil)
	}}
}
