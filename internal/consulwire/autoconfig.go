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
	return protoMessage{}.message(1, settings.proto(token)).message(2, cert.ConnectCARoots.proto()).message(3, cert.IssuedCert.proto()).
		text(4, cert.ManualCARoots...), nil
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

func (s *autoConfigSettings) proto(agentToken string) protoMessage {
	acls := protoMessage{}.flag(1, s.ACL.Enabled).text(2, s.ACL.PolicyTTL).text(3, s.ACL.RoleTTL).text(4, s.ACL.TokenTTL).
		text(5, s.ACL.DownPolicy).text(6, s.ACL.DefaultPolicy)
	if agentToken != "" {
		acls = acls.message(8, protoMessage{}.text(5, agentToken))
	}
	var gossip protoMessage
	if s.Encrypt != "" {
		gossip = gossip.message(1, protoMessage{}.text(1, s.Encrypt).flag(2, s.VerifyIncoming).flag(3, s.VerifyOutgoing))
	}
	version := strings.Replace(s.TLS.RPC.MinVersion, "TLSv1_", "tls1", 1) // the protocol uses the older names
	if !strings.HasPrefix(version, "tls1") {
		version = "tls12"
	}
	return protoMessage{}.text(1, s.Datacenter).text(2, cmp.Or(s.Primary, s.Datacenter)).text(3, s.Node).
		message(5, acls).message(7, gossip.text(2, s.RetryJoin...)).
		message(8, protoMessage{}.flag(1, s.TLS.RPC.VerifyOutgoing).flag(2, s.TLS.RPC.VerifyHostname).text(4, version))
}

func (r *CARootsReply) proto() protoMessage {
	m := protoMessage{}.text(1, r.ActiveRootID).text(2, r.TrustDomain)
	for _, root := range r.Roots {
		m = m.message(3, protoMessage{}.text(1, root.ID).text(2, root.Name).number(3, root.SerialNumber).text(4, root.SigningKeyID).
			text(5, root.ExternalTrustDomain).timestamp(6, root.NotBefore).timestamp(7, root.NotAfter).text(8, root.RootCert).
			text(9, root.IntermediateCerts...).flag(12, root.Active).timestamp(13, time.Time{}).
			text(14, root.PrivateKeyType).number(15, uint64(root.PrivateKeyBits)).
			message(16, protoMessage{}.number(1, root.CreateIndex).number(2, root.ModifyIndex)))
	}
	return m.message(4, protoMessage{}.number(1, r.Index).message(2, nil))
}

func (c *CAIssuedCert) proto() protoMessage {
	return protoMessage{}.text(1, c.SerialNumber).text(2, c.CertPEM).text(6, c.Agent).text(7, c.AgentURI).
		timestamp(8, c.ValidAfter).timestamp(9, c.ValidBefore).message(10, nil).
		message(11, protoMessage{}.number(1, c.CreateIndex).number(2, c.ModifyIndex))
}
