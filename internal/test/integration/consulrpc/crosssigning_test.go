package consulrpc

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestForceWithoutCrossSigning(t *testing.T) {
	s := Start(t)
	Eventually(t, "the CA is initialized", func() bool {
		status, _ := s.TryHTTP("", "GET", "/v1/agent/connect/ca/leaf/web", "")
		return status == 200
	})
	expect := func(via string, want int) {
		t.Helper()
		var list struct {
			Roots []struct {
				Active            bool
				IntermediateCerts []string
			}
		}
		must(t, json.Unmarshal([]byte(s.HTTP("GET", "/v1/connect/ca/roots", "")), &list))
		for _, root := range list.Roots {
			if root.Active && len(root.IntermediateCerts) != want {
				t.Errorf("%s: the new root has %d cross-signed certificates, want %d", via, len(root.IntermediateCerts), want)
			}
		}
	}
	const body = `{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": %d}, "ForceWithoutCrossSigning": %t}`
	s.HTTP("PUT", "/v1/connect/ca/configuration", fmt.Sprintf(body, 384, false))
	expect("default", 1)
	s.HTTP("PUT", "/v1/connect/ca/configuration", fmt.Sprintf(body, 256, true))
	expect("HTTP", 0)
	config := Map{"Provider": "consul", "Config": Map{"PrivateKeyType": "ec", "PrivateKeyBits": 384}, "ForceWithoutCrossSigning": true}
	_, err := s.Call("ConnectCA.ConfigurationSet", Map{"Config": config})
	must(t, err)
	expect("Consul client", 0)

	client, server := startClientOnPlayback(t)
	server.play(Recording{Method: "ConnectCA.ConfigurationSet"})
	client.TryHTTP("token", "PUT", "/v1/connect/ca/configuration", fmt.Sprintf(body, 256, true))
	sent, _ := server.play(Recording{}).(Map)
	if config, _ := sent["Config"].(Map); config["ForceWithoutCrossSigning"] != true {
		t.Errorf("a Consul server got %v", sent)
	}
}
