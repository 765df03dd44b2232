//go:build e2e && linux

package kubernetes

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/consul/api"
)

func newGossipKey() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// clientFor returns a client of one server.
func (r *release) clientFor(t *testing.T, server pod, token string) *api.Client {
	return newClient(t, api.Config{Address: "https://" + server.Status.PodIP + ":8501", Token: token, HttpClient: r.config.HttpClient})
}

func (r *release) testACLs(t *testing.T) {
	recovery := string(r.secrets(t)["lictor-credentials"]["recovery-token"])
	for _, server := range r.servers(t) {
		waitFor(t, "the refusal of an anonymous request", func() error {
			_, _, err := r.clientFor(t, server, "anonymous").KV().Get("key", nil)
			status, _ := errors.AsType[api.StatusError](err)
			return expect(fmt.Sprintf("status of error %v", err), status.Code, http.StatusForbidden)
		})
		waitFor(t, "a request with the recovery token", func() error {
			_, err := r.clientFor(t, server, recovery).Agent().Self()
			return err
		})
	}
	if _, _, err := r.lictor.ACL().Bootstrap(); err == nil || !strings.Contains(err.Error(), "reset index") {
		t.Errorf("bootstrap: got %v, want an error with the reset index", err)
	}
}

// The client verifies each server's certificate against the CA in the Secret.
func (r *release) testTLS(t *testing.T) {
	for _, server := range r.servers(t) {
		conn, err := net.Dial("tcp", server.Status.PodIP+":8500")
		if err == nil {
			_ = conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%s does not refuse connections to the plain HTTP port: error %v", server.Metadata.Name, err)
		}
		var self struct {
			DebugConfig struct {
				TLS struct {
					InternalRPC struct{ VerifyIncoming, VerifyOutgoing, VerifyServerHostname bool }
				}
			}
		}
		waitFor(t, "the configuration", func() error {
			_, err := r.clientFor(t, server, r.config.Token).Raw().Query("/v1/agent/self", &self, nil)
			return err
		})
		rpc := self.DebugConfig.TLS.InternalRPC
		if !rpc.VerifyIncoming || !rpc.VerifyOutgoing || !rpc.VerifyServerHostname {
			t.Errorf("%s does not require mutual TLS for RPC: %+v", server.Metadata.Name, rpc)
		}
	}
}

func (r *release) testGossipEncryption(t *testing.T) {
	key := string(r.secrets(t)["lictor-credentials"]["gossip-key"])
	waitFor(t, "the Secret's key on all servers", func() error {
		keyrings, err := r.lictor.Operator().KeyringList(nil)
		if err != nil {
			return err
		}
		for _, keyring := range keyrings {
			if !keyring.WAN {
				return expect("servers that encrypt with it", keyring.PrimaryKeys[key], 3)
			}
		}
		return errors.New("there is no LAN keyring")
	})
}
