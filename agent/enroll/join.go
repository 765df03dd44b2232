package enroll

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"lictor/agent/config"
	"lictor/agent/token"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/textfile"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
)

// startupTimeout limits how long an agent without credentials waits for them. The service manager then starts it again.
const startupTimeout = time.Minute

// Join requests credentials on an operator's command, and saves them. An enrolled host needs no join token, unless the cluster
// refuses its identity: the token then gives it a new one.
func (h *Host) Join(ctx context.Context, joinToken string) error {
	if err := h.checkJoin(joinToken); err != nil {
		return err
	}
	saved := h.state.Load()
	q, err := h.newRequest(saved, joinToken)
	if err != nil {
		return err
	}
	q.needsPin = joinToken != ""
	source := h.configuredServers
	if len(h.cfg.Settings().Enrollment.Servers) == 0 {
		source = h.savedServers
	}
	resp, err := h.send(ctx, q, source)
	if isRefusal(err) && h.Enrolled() && joinToken != "" {
		q.args.AgentToken, q.args.Certificate, q.args.Proof = "", "", nil
		resp, err = h.send(ctx, q, source)
	}
	if err != nil {
		return err
	}
	next, err := h.accept(resp, q)
	if err != nil {
		return err
	}
	return h.create(next)
}

// checkJoin returns the errors that no retry can fix.
func (h *Host) checkJoin(joinToken string) error {
	switch {
	case h.Founding() != nil:
		return fmt.Errorf("lictor cluster create has prepared %s for a new cluster: start the agent, or erase the directory", h.dataDir())
	case h.Enrolled():
		return nil
	case joinToken == "":
		return errors.New("this host is not enrolled and has no join token: run lictor cluster join -token-file, or set enrollment.token_file")
	}
	if _, err := os.Stat(config.IdentityPath(h.dataDir())); err == nil {
		return nil // only the credentials are lost
	}
	return h.refuseUsed()
}

// accept returns the record for a response. A client agent follows its CA to a rebuilt cluster, but a server's log cannot.
func (h *Host) accept(resp *enrollment.Response, q *request) (*record, error) {
	saved := h.state.Load()
	next, err := saved.renewed(resp, q.key)
	if id := saved.Response.ClusterID; err == nil && id != "" && id != resp.ClusterID && h.has("raft") {
		return nil, fmt.Errorf("this server has the data of cluster %s, but the response is from cluster %s: to join that, stop the agent and erase %s",
			id, resp.ClusterID, h.dataDir())
	}
	return next, err
}

// JoinAtStart enrolls a new host with enrollment.token_file. It does nothing on an enrolled host.
func (h *Host) JoinAtStart(ctx context.Context, log *slog.Logger) error {
	if h.Enrolled() {
		return nil
	}
	joinToken, err := h.cfg.Settings().Enrollment.JoinToken()
	if err != nil {
		return fmt.Errorf("token_file: %w", err)
	}
	if err := h.checkJoin(joinToken); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startupTimeout)
	defer cancel()
	backoff := retry.Backoff{Min: minBackoff, Max: startupTimeout / 6, Jitter: true}
	for {
		err := h.Join(ctx, joinToken)
		if err == nil || (isRefusal(err) && rpc.CodeOf(err) != rpc.Conflict) { // the name's last holder may not have failed yet
			return err
		}
		log.Warn("failed to enroll, retrying", "error", err)
		if backoff.Sleep(ctx) != nil {
			return fmt.Errorf("no server enrolled this agent within %s: %w", startupTimeout, err)
		}
	}
}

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
