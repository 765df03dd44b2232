package outbound

import (
	"cmp"
	"context"
	"encoding/json"

	wire "lictor/internal/consulwire"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

var caCalls = []namedTranslation{
	forMethod(ca.SignMethod, signAgentCert),
	forMethod(ca.SignLeafMethod, signLeaf),
	forMethod(ca.SignCSRMethod, func(ctx context.Context, c *call, r *ca.CSRRequest) (*ca.Certificate, error) {
		cert, err := invoke[wire.CAIssuedCert](ctx, c, "ConnectCA.Sign", wire.CASignRequest{Request: c.Request, CSR: r.CSR})
		return &ca.Certificate{Chain: cert.CertPEM, Index: cert.ModifyIndex}, err
	}),
	forMethod(ca.SignIntermediateMethod, signIntermediate),
	forMethod(ca.SettingsMethod, readCASettings),
	forMethod(ca.SetSettingsMethod, setCASettings),
}

var caReads = []namedTranslation{
	forQuery(ca.RootsQuery, readRoots),
	forQuery(ca.TermsQuery, readLeafTerms),
}

func readRoots(ctx context.Context, c *call, _ *struct{}) (*ca.Roots, wire.QueryMeta, error) {
	reply, err := invoke[wire.CARootsReply](ctx, c, "ConnectCA.Roots", c.QueryRequest)
	return &ca.Roots{ActiveRootID: reply.ActiveRootID, TrustDomain: reply.TrustDomain, Roots: reply.Roots, FromConsul: true}, reply.QueryMeta, err
}

// readActiveRoots is readRoots, but fails until the CA is initialized.
func readActiveRoots(ctx context.Context, c *call) (*ca.Roots, wire.QueryMeta, error) {
	roots, meta, err := readRoots(ctx, c, nil)
	if err == nil && (roots.ActiveRootID == "" || roots.TrustDomain == "") {
		err = rpc.Errorf(rpc.NoLeader, "the CA is not initialized yet: try again later")
	}
	return roots, meta, err
}

// readLeafTerms checks the permission itself, because the agent serves cached private keys on the strength of this query.
func readLeafTerms(ctx context.Context, c *call, q *ca.ForService) (*ca.Terms, wire.QueryMeta, error) {
	roots, meta, err := readActiveRoots(ctx, c)
	if err != nil {
		return nil, meta, err
	}
	terms := &ca.Terms{URI: ca.ServiceID(roots.TrustDomain, c.Datacenter, q.Service).String(), Root: roots.ActiveRootID}
	for _, root := range roots.Roots {
		if !root.Active {
			terms.Retired = append(terms.Retired, root.ID)
		}
	}
	return terms, meta, c.requireServiceWrite(ctx, q.Service)
}

// signLeaf reads the roots first. If they rotate in between, the certificate is merely renewed early.
func signLeaf(ctx context.Context, c *call, r *ca.LeafRequest) (*ca.Leaf, error) {
	roots, _, err := readActiveRoots(ctx, c)
	if err != nil {
		return nil, err
	}
	cert, err := invoke[wire.CAIssuedCert](ctx, c, "ConnectCA.Sign", wire.CASignRequest{Request: c.Request, CSR: r.CSR})
	return &ca.Leaf{SerialNumber: cert.SerialNumber, CertPEM: cert.CertPEM, Service: cert.Service, ServiceURI: cert.ServiceURI,
		ValidAfter: cert.ValidAfter.UTC(), ValidBefore: cert.ValidBefore.UTC(), CreateIndex: cert.CreateIndex, ModifyIndex: cert.ModifyIndex,
		Root: roots.ActiveRootID}, err
}

func signAgentCert(ctx context.Context, c *call, r *ca.SignRequest) (*ca.Signed, error) {
	reply, err := invoke[wire.CAAgentCert](ctx, c, "AutoEncrypt.Sign", wire.CASignRequest{Request: c.Request, CSR: r.CSR})
	if err != nil {
		return nil, err
	}
	if reply.IssuedCert == nil || reply.ConnectCARoots == nil {
		return nil, rpc.Errorf(rpc.Internal, "the reply to AutoEncrypt.Sign has no certificate")
	}
	roots := wire.ConvertRows(reply.ConnectCARoots.Roots, func(root *ca.Root) string { return root.RootCert })
	return &ca.Signed{Cert: reply.IssuedCert.CertPEM, ValidBefore: reply.IssuedCert.ValidBefore, Roots: roots}, nil
}

// signIntermediate reads the roots afterwards. If they rotate in between, the caller's signature check fails and it tries again.
func signIntermediate(ctx context.Context, c *call, r *ca.CSRRequest) (*ca.Intermediate, error) {
	cert, err := invoke[string](ctx, c, "ConnectCA.SignIntermediate", wire.CASignRequest{Request: c.Request, CSR: r.CSR})
	if err != nil {
		return nil, err
	}
	roots, _, err := readActiveRoots(ctx, c.consistent())
	if err != nil {
		return nil, err
	}
	signed := &ca.Intermediate{Cert: cert}
	for _, root := range roots.Roots {
		if root.Active {
			signed.Root = *root
		} else {
			signed.Retired = append(signed.Retired, *root)
		}
	}
	return signed, nil
}

func readCASettings(ctx context.Context, c *call, _ *struct{}) (*ca.Settings, error) {
	config, err := invoke[wire.CAConfiguration](ctx, c, "ConnectCA.ConfigurationGet", c.Request)
	if err != nil {
		return nil, err
	}
	settings := &ca.Settings{State: config.State, CreateIndex: config.CreateIndex, ModifyIndex: config.ModifyIndex}
	if config.Provider != ca.BuiltinProvider && config.Provider != ca.VaultProvider {
		return nil, rpc.Errorf(rpc.NotImplemented, "Lictor agents cannot show the configuration of CA provider %q: ask a Consul agent", config.Provider)
	}
	written, err := json.Marshal(config.Config)
	if err != nil {
		return nil, err
	}
	settings.Written = string(written)
	if config.Provider == ca.VaultProvider { // Consul's servers return the credentials
		settings.Provider = ca.VaultProvider
		settings.Written, err = ca.PublicConfig(ca.VaultProvider, settings.Written)
	}
	return settings, err
}

func setCASettings(ctx context.Context, c *call, change *ca.Change) (bool, error) {
	config := wire.CAConfiguration{Provider: change.Provider, ForceWithoutCrossSigning: change.ForceWithoutCrossSigning}
	if err := json.Unmarshal([]byte(cmp.Or(change.Config, "null")), &config.Config); err != nil {
		return false, rpc.Errorf(rpc.Invalid, "invalid CA Config: %v", err)
	}
	return true, c.send(ctx, "ConnectCA.ConfigurationSet", wire.CAConfigurationRequest{Request: c.Request, Config: config})
}
