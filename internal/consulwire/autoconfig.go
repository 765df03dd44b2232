package consulwire

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

// autoConfigInitial serves auto_config. Its arguments and reply are protobuf messages inside a MessagePack string.
func autoConfigInitial(ctx context.Context, a *Adapter, args *[]byte) ([]byte, error) {
	var in ca.AutoConfigRequest
	if err := readProtoStrings(*args, map[protowire.Number]*string{1: &in.Datacenter, 2: &in.Node, 5: &in.JWT, 7: &in.CSR}); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "failed to decode auto_config request: %v", err)
	}
	in.Datacenter = cmp.Or(in.Datacenter, a.Datacenter)
	out, err := ca.AutoConfigMethod.Call(ctx, a.Caller, rpc.Header{}, &in)
	if err != nil {
		return nil, err
	}
	var settings autoConfigSettings
	if err := json.Unmarshal([]byte(out.Settings), &settings); err != nil {
		return nil, fmt.Errorf("decode client agent settings: %w", err)
	}
	cert, err := newCAAgentCert(ctx, a, Request{}, out.Signed)
	if err != nil {
		return nil, err
	}
	var token string
	if settings.ACL.Enabled {
		if token, err = ca.AgentTokenMethod.Call(ctx, a.Caller, rpc.Header{}, &in); err != nil {
			return nil, err
		}
	}
	return Protobuf{}.Nested(1, settings.proto(token)).Nested(2, cert.ConnectCARoots.proto()).Nested(3, cert.IssuedCert.proto()).
		String(4, cert.ManualCARoots...), nil
}

// autoConfigSettings is the agent configuration in a ca.AutoConfigResponse.
type autoConfigSettings struct {
	Datacenter     string
	Primary        string   `json:"primary_datacenter"`
	Node           string   `json:"node_name"`
	RetryJoin      []string `json:"retry_join"`
	Encrypt        string
	VerifyIncoming bool `json:"encrypt_verify_incoming"`
	VerifyOutgoing bool `json:"encrypt_verify_outgoing"`
	ACL            struct {
		Enabled       bool
		DefaultPolicy string `json:"default_policy"`
		DownPolicy    string `json:"down_policy"`
		PolicyTTL     string `json:"policy_ttl"`
		RoleTTL       string `json:"role_ttl"`
		TokenTTL      string `json:"token_ttl"`
	}
	TLS struct {
		RPC struct {
			VerifyOutgoing bool   `json:"verify_outgoing"`
			VerifyHostname bool   `json:"verify_server_hostname"`
			MinVersion     string `json:"tls_min_version"`
		} `json:"internal_rpc"`
	}
}

func (s *autoConfigSettings) proto(agentToken string) Protobuf {
	acls := Protobuf{}.Bool(1, s.ACL.Enabled).String(2, s.ACL.PolicyTTL).String(3, s.ACL.RoleTTL).String(4, s.ACL.TokenTTL).
		String(5, s.ACL.DownPolicy).String(6, cmp.Or(s.ACL.DefaultPolicy, "allow"))
	if agentToken != "" {
		acls = acls.Nested(8, Protobuf{}.String(5, agentToken))
	}
	var gossip Protobuf
	if s.Encrypt != "" {
		gossip = gossip.Nested(1, Protobuf{}.String(1, s.Encrypt).Bool(2, s.VerifyIncoming).Bool(3, s.VerifyOutgoing))
	}
	version := strings.Replace(s.TLS.RPC.MinVersion, "TLSv1_", "tls1", 1) // the protocol uses the older names
	if !strings.HasPrefix(version, "tls1") {
		version = "tls12"
	}
	return Protobuf{}.String(1, s.Datacenter).String(2, cmp.Or(s.Primary, s.Datacenter)).String(3, s.Node).
		Nested(5, acls).Nested(7, gossip.String(2, s.RetryJoin...)).
		Nested(8, Protobuf{}.Bool(1, s.TLS.RPC.VerifyOutgoing).Bool(2, s.TLS.RPC.VerifyHostname).String(4, version))
}

func (r *CARootsReply) proto() Protobuf {
	m := Protobuf{}.String(1, r.ActiveRootID).String(2, r.TrustDomain)
	for _, root := range r.Roots {
		m = m.Nested(3, Protobuf{}.String(1, root.ID).String(2, root.Name).Uint(3, root.SerialNumber).String(4, root.SigningKeyID).
			String(5, root.ExternalTrustDomain).timestamp(6, root.NotBefore).timestamp(7, root.NotAfter).String(8, root.RootCert).
			String(9, root.IntermediateCerts...).Bool(12, root.Active).timestamp(13, time.Time{}).
			String(14, root.PrivateKeyType).Uint(15, uint64(root.PrivateKeyBits)).
			Nested(16, Protobuf{}.Uint(1, root.CreateIndex).Uint(2, root.ModifyIndex)))
	}
	return m.Nested(4, Protobuf{}.Uint(1, r.Index).Nested(2, nil))
}

func (c *CAIssuedCert) proto() Protobuf {
	return Protobuf{}.String(1, c.SerialNumber).String(2, c.CertPEM).String(6, c.Agent).String(7, c.AgentURI).
		timestamp(8, c.ValidAfter).timestamp(9, c.ValidBefore).Nested(10, nil).
		Nested(11, Protobuf{}.Uint(1, c.CreateIndex).Uint(2, c.ModifyIndex))
}
