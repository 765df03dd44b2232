package enroll

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"lictor/agent/config"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// startupTimeout limits how long an agent without credentials waits for them. The service manager then starts it again.
const startupTimeout = time.Minute

// Join requests credentials on an operator's command, and saves them. An enrolled host needs no join token, unless the cluster
// refuses its identity: the token then gives it a new one. Otherwise a token only adds its names to the certificate.
func (h *Host) Join(ctx context.Context, joinToken string) error {
	if err := h.checkJoin(joinToken); err != nil {
		return err
	}
	saved := h.state.Load()
	q, err := h.newRequest(saved, joinToken)
	if err != nil {
		return err
	}
	q.needsPin, q.args.AddNames = joinToken != "", joinToken != ""
	source := h.configuredServers
	if len(h.cfg.Settings().Enrollment.Servers) == 0 {
		source = h.savedServers
	}
	resp, err := h.send(ctx, q, source)
	if isRefusal(err) && rpc.CodeOf(err) != rpc.Invalid && h.Enrolled() && joinToken != "" {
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
