package enroll

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"

	"lictor/agent/config"
	"lictor/agent/token"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/textfile"
	"lictor/internal/foundation/tlsconfig"
)

// Adopt enrolls a host of lictor init with the agent token, CA and certificate of its former configuration.
func (h *Host) Adopt(ctx context.Context, former *config.Config) error {
	if h.Enrolled() {
		return nil
	}
	tokens, err := token.Open(former, h.dataDir(), h.cfg.Keyring, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	q, err := h.adoptionRequest(&former.TLS.InternalRPC, tokens.Get(token.Agent))
	if err != nil {
		return err
	}
	resp, err := h.send(ctx, q, h.configuredServers)
	if err != nil {
		return err
	}
	next, err := h.accept(resp, q)
	if err != nil {
		return err
	}
	next.RecoveryToken = tokens.Get(token.Recovery)
	next.Superseded = map[string]string{token.Agent: tokens.Get(token.Agent)}
	return h.create(next)
}

func (h *Host) adoptionRequest(files *config.TLSProtocol, agentToken string) (*request, error) {
	if agentToken == "" || files.CertFile == "" {
		return nil, errors.New("adoption needs this host's agent token, cert_file and key_file")
	}
	var trust tlsconfig.Config
	trust.Protocols[tlsconfig.RPC] = tlsconfig.Settings{CAFile: files.CAFile, CAPath: files.CAPath}
	store, caErr := tlsconfig.Open(trust)
	cert, certErr := textfile.Read(files.CertFile)
	key, keyErr := textfile.Read(files.KeyFile)
	if err := errors.Join(caErr, certErr, keyErr); err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", files.CertFile, err)
	}
	roots, _ := store.ServerTrust()
	q, err := h.newRequest(&record{Key: string(key), Response: enrollment.Response{Certificate: string(cert), Roots: roots, AgentToken: agentToken}}, "")
	if err == nil {
		q.client = []tls.Certificate{pair}
	}
	return q, err
}
