// Package testca sets up a Connect CA for tests.
package testca

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/mesh/ca"
	"lictor/internal/state"
)

// Ensure creates a root with the default settings unless there is one. clusterID must be a UUID.
func Ensure(ctx context.Context, log state.Log, clusterID string, now time.Time) error {
	bootstrap, err := ca.ParseBootstrap(map[string]any{"cluster_id": clusterID})
	if err != nil {
		return err
	}
	return bootstrap.Ensure(ctx, log, now)
}

// Shift returns a certificate in PEM as the active root would have signed it with a clock that is ahead by d.
func Shift(log state.Log, chain string, d time.Duration) (string, error) {
	cert, err := pki.ParseCertificate(chain)
	if err != nil || d == 0 {
		return chain, err
	}
	cert.NotBefore, cert.NotAfter = cert.NotBefore.Add(d), cert.NotAfter.Add(d)
	tx := log.DB().Read()
	for root := range ca.RootTable.All(tx) {
		key := ca.AuthorityTable.Get(tx, state.Key("authority")).PrivateKey
		if pair, err := tls.X509KeyPair([]byte(root.RootCert), []byte(key)); err == nil {
			return pki.Sign(cert, pair.Leaf, cert.PublicKey, pair.PrivateKey)
		}
	}
	return "", errors.New("no root matches the CA's key")
}
