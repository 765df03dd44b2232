package cluster

import (
	"context"
	"errors"
	"flag"
	"net"
	"strings"
	"time"

	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// NewJoin implements "lictor cluster join".
func NewJoin(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	h := newHost(fs, c)
	tokenFile := fs.String("token-file", "", "Read the join token from this `file`, or from standard input if it is -.")
	adopt := fs.Bool("adopt", false, "Enroll an existing agent, after lictor cluster adopt. "+
		"It needs a join token, unless it has a certificate file and an agent token of its own. ADDRESS defaults to retry_join.")
	fs.StringVar(&h.agentFlags, "agent-flags", "", "The `flags` of the agent's command line, separated by spaces, if it gets settings from there.")
	return func(ctx context.Context, args []string) error {
		h.requested.Enrollment.Servers = args
		if err := checkAddresses(args); err != nil {
			return err
		}
		if len(args) == 0 && !*adopt {
			return cli.Usagef("Expected the address of a server")
		}
		token, err := h.readJoinToken(*tokenFile)
		if err != nil {
			return cli.Failf("Error reading the join token: %w", err)
		}
		if *adopt {
			return h.adopt(ctx, token)
		}
		if err := h.join(ctx, token); err != nil {
			return hostError("joining the cluster", err)
		}
		return h.start(ctx)
	}
}

func isJoinToken(text string) bool {
	_, err := enrollment.ParseJoinToken(text)
	return err == nil
}

// readJoinToken returns the token in a file, if one is named.
func readJoinToken(c *cli.Console, file string) (text string, token enrollment.JoinToken, err error) {
	if file == "" {
		return "", token, nil
	}
	if isJoinToken(file) {
		return "", token, errors.New("-token-file takes the name of a file, not the token")
	}
	if text, err = c.ReadText(file); err != nil {
		return "", token, err
	}
	token, err = enrollment.ParseJoinToken(text)
	return strings.TrimSpace(text), token, err
}

// readJoinToken also requests the token's role, datacenter and domain.
func (h *host) readJoinToken(file string) (string, error) {
	text, token, err := readJoinToken(h.console, file)
	if err != nil || file == "" {
		return "", err
	}
	if token.Role == enrollment.RoleDatacenter {
		return "", errors.New("it creates a datacenter: give it to lictor cluster create")
	}
	h.requested.Server, h.requested.Datacenter, h.requested.Domain = new(token.Role == enrollment.RoleServer), token.Datacenter, token.Domain
	return text, nil
}

func (h *host) join(ctx context.Context, token string) error {
	if err := h.load(h.configDir); err != nil {
		return err
	}
	join := func(state *enroll.Host) error {
		return h.callServers(ctx, func(ctx context.Context) error { return state.Join(ctx, token) })
	}
	return h.update(func(state *enroll.Host) error {
		switch {
		case state.Enrolled():
			return join(state)
		case token == "":
			return errors.New("this host is not enrolled yet: give a join token with -token-file")
		}
		return h.enrollFirst(join)
	})
}

// callServers retries a call for up to -wait while the servers are unreachable, rate-limited or without a leader.
func (h *host) callServers(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, h.wait)
	defer cancel()
	err := call(ctx)
	if isTemporary(err) {
		h.console.Warnf("Warning: retrying for up to %s: %v\n", h.wait, err)
	}
	backoff := retry.Backoff{Min: pollInterval, Max: 5 * time.Second, Jitter: true}
	for isTemporary(err) && backoff.Sleep(ctx) == nil {
		err = call(ctx)
	}
	return err
}

func isTemporary(err error) bool {
	_, unreachable := errors.AsType[*net.OpError](err)
	_, unresolved := errors.AsType[*net.DNSError](err)
	return unreachable || unresolved || rpc.CodeOf(err) == rpc.NoLeader || rpc.CodeOf(err) == rpc.Limited
}
