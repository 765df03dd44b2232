package consulwire

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

var caMethods = map[string]Method{
	"AutoConfig.InitialConfiguration": writeMethod(autoConfigInitial),
	"AutoEncrypt.Sign":                writeMethod(autoEncryptSign),
	"ConnectCA.ConfigurationGet":      readMethod(caConfigurationGet),
	"ConnectCA.ConfigurationSet":      writeMethod(caConfigurationSet),
	"ConnectCA.Roots":                 readMethod(caRoots),
	"ConnectCA.Sign":                  writeMethod(caSign),
	"ConnectCA.SignIntermediate":      writeMethod(caSignIntermediate),
}

type CARootsReply struct {
	ActiveRootID, TrustDomain string
	Roots                     []*ca.Root
	QueryMeta
}

func caRoots(ctx context.Context, a *Adapter, args *QueryRequest) (*CARootsReply, error) {
	roots, meta, err := query(ctx, a, args, ca.RootsQuery, struct{}{})
	if err != nil {
		return nil, err
	}
	return &CARootsReply{roots.ActiveRootID, roots.TrustDomain, roots.Roots, meta}, nil
}

type CAConfiguration struct {
	ClusterID, Provider      string
	Config                   map[string]any
	State                    map[string]string
	ForceWithoutCrossSigning bool
	CreateIndex, ModifyIndex uint64
}

func caConfigurationGet(ctx context.Context, a *Adapter, args *Request) (*CAConfiguration, error) {
	settings, err := ca.SettingsMethod.Call(ctx, a.Caller, args.header(), &struct{}{})
	if err != nil {
		return nil, err
	}
	roots, err := caRoots(ctx, a, &QueryRequest{Request: *args})
	if err != nil {
		return nil, err
	}
	public, err := json.Marshal(settings) // Consul's shape, without the private key
	if err != nil {
		return nil, err
	}
	reply := &CAConfiguration{ClusterID: strings.TrimSuffix(roots.TrustDomain, ".consul")}
	return reply, json.Unmarshal(public, reply)
}

type CAConfigurationRequest struct {
	Request
	Config CAConfiguration
}

func caConfigurationSet(ctx context.Context, a *Adapter, args *CAConfigurationRequest) (any, error) {
	config, err := json.Marshal(args.Config.Config)
	if err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "invalid CA Config: %v", err)
	}
	change := &ca.Change{Provider: args.Config.Provider, Config: string(config), ForceWithoutCrossSigning: args.Config.ForceWithoutCrossSigning}
	_, err = ca.SetSettingsMethod.Call(ctx, a.Caller, args.header(), change)
	return nil, err
}

type CAIssuedCert struct {
	SerialNumber, CertPEM    string
	Service, ServiceURI      string
	Agent, AgentURI          string
	Kind, KindURI            string
	ValidAfter, ValidBefore  time.Time
	CreateIndex, ModifyIndex uint64
}

func newCAIssuedCert(chain string, index uint64) (*CAIssuedCert, error) {
	certs, err := tlsconfig.Parse([]byte(chain))
	if err != nil {
		return nil, fmt.Errorf("parse signed certificate: %w", err)
	}
	if len(certs) == 0 || len(certs[0].URIs) == 0 {
		return nil, errors.New("signed certificate has no SPIFFE ID")
	}
	leaf, id := certs[0], certs[0].URIs[0]
	out := &CAIssuedCert{SerialNumber: strings.ReplaceAll(fmt.Sprintf("% x", leaf.SerialNumber.Bytes()), " ", ":"), CertPEM: chain,
		ValidAfter: leaf.NotBefore, ValidBefore: leaf.NotAfter, CreateIndex: index, ModifyIndex: index}
	switch subject := ca.SubjectOf(id); {
	case subject.MeshGateway:
		out.Kind, out.KindURI = "mesh-gateway", id.String()
	case subject.Node != "":
		out.Agent, out.AgentURI = subject.Node, id.String()
	default:
		out.Service, out.ServiceURI = subject.Service, id.String()
	}
	return out, nil
}

type CASignRequest struct {
	Request
	CSR string
}

// errCARateLimited has the text that makes a client back off and keep serving its current certificate.
var errCARateLimited = rpc.Errorf(rpc.Internal, "Rate limit reached, try again later")

func caSign(ctx context.Context, a *Adapter, args *CASignRequest) (*CAIssuedCert, error) {
	cert, err := ca.SignCSRMethod.Call(ctx, a.Caller, args.header(), &ca.CSRRequest{CSR: args.CSR})
	switch {
	case rpc.CodeOf(err) == rpc.Limited:
		return nil, errCARateLimited
	case err != nil:
		return nil, err
	}
	return newCAIssuedCert(cert.Chain, cert.Index)
}

func caSignIntermediate(ctx context.Context, a *Adapter, args *CASignRequest) (string, error) {
	signed, err := ca.SignIntermediateMethod.Call(ctx, a.Caller, args.header(), &ca.CSRRequest{CSR: args.CSR})
	if err != nil {
		return "", err
	}
	return signed.Cert, nil
}

// CAAgentCert is a client agent's first certificate with the CAs that the agent must trust.
type CAAgentCert struct {
	IssuedCert           *CAIssuedCert
	ConnectCARoots       *CARootsReply
	ManualCARoots        []string
	VerifyServerHostname bool
}

// newCAAgentCert gives the certificate the index of the roots, which is lower than that of any renewal.
func newCAAgentCert(ctx context.Context, a *Adapter, r Request, signed *ca.Signed) (*CAAgentCert, error) {
	roots, err := caRoots(ctx, a, &QueryRequest{Request: r, AllowStale: true})
	if err != nil {
		return nil, err
	}
	out := &CAAgentCert{ConnectCARoots: roots}
	out.ManualCARoots, out.VerifyServerHostname = a.TLS.ServerTrust()
	out.IssuedCert, err = newCAIssuedCert(signed.Cert, roots.Index)
	return out, err
}

func autoEncryptSign(ctx context.Context, a *Adapter, args *CASignRequest) (*CAAgentCert, error) {
	if args.Datacenter != "" && args.Datacenter != a.Datacenter { // never forward for a caller without a certificate
		return nil, rpc.Errorf(rpc.Invalid, "this server is in datacenter %q, not %q", a.Datacenter, args.Datacenter)
	}
	node, err := ca.NodeOfCSR(args.CSR)
	if err != nil {
		return nil, err
	}
	signed, err := ca.SignMethod.Call(ctx, a.Caller, args.header(), &ca.SignRequest{Node: node, CSR: args.CSR})
	if err != nil {
		return nil, err
	}
	return newCAAgentCert(ctx, a, args.Request, signed)
}
