package enroll

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"lictor/agent/config"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/rpc"
)

// Primary returns the primary datacenter, or "" if the cluster is not federated.
func (h *Host) Primary() string { return h.state.Load().Response.Primary }

// CreatedWith reports whether this host has created its datacenter with the join token.
func (h *Host) CreatedWith(t enrollment.JoinToken) bool {
	return h.state.Load().DatacenterToken == t.ID()
}

// credentialPath returns the file with the credential of a secondary datacenter that does not exist yet.
func (h *Host) credentialPath() string {
	return filepath.Join(config.EnrollmentDir(h.dataDir()), "datacenter.secret")
}

// JoinFederation spends a datacenter's join token at the primary, and returns the CA and the federation for a Founding. A rebuild
// passes the snapshot's roots, so that its client agents can verify the new servers. Only this data directory can repeat the call.
func (h *Host) JoinFederation(ctx context.Context, t enrollment.JoinToken, addresses, roots []string) (*enrollment.Cluster, error) {
	if err := h.refuseUsed(); err != nil {
		return nil, err
	}
	credential, err := h.pendingCredential()
	if err != nil {
		return nil, err
	}
	r := &enrollment.SyncRequest{Datacenter: t.Datacenter, Credential: credential, JoinSecret: t.Secret}
	resp, err := h.CallDatacenter(ctx, enrollment.Peer{Addresses: addresses, CAHash: t.CAHash, Roots: roots}, r)
	if err != nil {
		return nil, err
	}
	if resp.Update == nil {
		return nil, errors.New("the response has no CA")
	}
	authority := resp.Update.Authority
	authority.Settings.Datacenter = t.Datacenter
	return &enrollment.Cluster{Authority: authority, Federation: resp.Update.Federation(r, addresses)}, nil
}

// pendingCredential generates a credential once. It is on the disk before it is sent, so a lost response does not waste the token.
func (h *Host) pendingCredential() (string, error) {
	path := h.credentialPath()
	if saved, err := h.cfg.Keyring.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		return string(saved), err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", err
	}
	credential := rand.Text()
	err := atomicfile.Replace(path, h.cfg.Keyring.Encrypt(path, []byte(credential)), 0o600)
	return credential, cmp.Or(err, atomicfile.SyncDir(h.dataDir()))
}

// CallDatacenter is an enrollment.CallFunc. It dials the servers itself, so it does not depend on WAN gossip.
func (h *Host) CallDatacenter(ctx context.Context, p enrollment.Peer, r *enrollment.SyncRequest) (*enrollment.SyncResponse, error) {
	if saved := h.state.Load(); saved.Key != "" {
		if err := r.Prove(saved.Response.Certificate, saved.Key); err != nil {
			return nil, err
		}
	}
	domain := h.cfg.Settings().Identity().Domain
	verify := func(s tls.ConnectionState) error { return p.Verify(s.PeerCertificates, domain) }
	source := func(ctx context.Context) ([]string, error) { return h.resolve(ctx, p.Addresses) }
	return tryEach(ctx, []addressSource{source}, func(address string) (*enrollment.SyncResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		opening, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := h.cfg.Dial(opening, address)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		secure, err := rpc.Encrypt(opening, conn, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: verify}, true)
		if err != nil {
			return nil, err
		}
		return callOnce(ctx, secure, address, enrollment.SyncMethod, r)
	})
}
