package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"lictor/agent/config"
	"lictor/agent/datadir"
	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/textfile"
	"lictor/internal/rpc"
)

// replacedSettings names the settings that enrollment.in_place ignores.
const replacedSettings = "the certificate and CA for RPC, encrypt, acl.tokens.agent, bootstrap, bootstrap_expect, auto_encrypt.tls and auto_config.enabled"

// convert exchanges an existing agent's credentials for those of enrollment, and returns the cluster's roots. It edits only the files of
// lictor init. Other files may belong to configuration management, so enrollment.in_place makes the agent ignore the replaced settings.
func (h *host) convert(ctx context.Context, joinToken string) (roots []string, err error) {
	earlier, err := readSettings(h.settingsPath())
	if err != nil {
		return nil, err
	}
	inPlace := earlier.Enrollment.InPlace || (!earlier.Enrollment.Enabled && !h.isFromInit())
	h.requested.Enrollment.InPlace = inPlace
	former, formerErr := h.loadFormer(earlier) // may fail once an earlier run has replaced the certificate
	if formerErr != nil && !earlier.Enrollment.Enabled {
		return nil, formerErr
	}
	var files []string
	if inPlace {
		err = h.load(h.configDir)
	} else {
		files = slices.DeleteFunc(config.Sources{Paths: []string{h.configDir}}.Files(), func(file string) bool { return file == h.settingsPath() })
		err = previewRetirement(files, h.load)
	}
	if err != nil {
		return nil, err
	}
	err = h.update(func(state *enroll.Host) (err error) {
		if !state.Enrolled() {
			if formerErr != nil {
				return formerErr
			}
			err = h.exchange(ctx, state, former, joinToken)
		}
		roots = state.Roots()
		return err
	})
	if err != nil {
		return nil, err
	}
	if inPlace {
		h.console.Printf("==> Your files are unchanged. The agent will ignore %s\n", replacedSettings)
	}
	return roots, retireFiles(h.console, files)
}

// isFromInit also reads the tokens file, because operators may edit the comments of the other.
func (h *host) isFromInit() bool {
	text, err := textfile.Read(filepath.Join(h.configDir, initConfigFile)) // loadFormer reports an unreadable file
	tokens, _ := textfile.Read(filepath.Join(h.configDir, initTokensFile))
	return err == nil && bytes.Contains(append(text, tokens...), []byte("# Written by lictor init"))
}

// loadFormer returns the agent's configuration without enrollment, and requests the values that must outlast it.
func (h *host) loadFormer(earlier settings) (*config.Config, error) {
	s := h.requested.over(earlier)
	named := len(s.Enrollment.Servers) > 0
	s.Enrollment = settings{}.Enrollment
	loaded, err := h.loadWith(s, h.configDir)
	if err != nil {
		return nil, fmt.Errorf("%w\nCheck -config-dir, and pass the agent's command-line flags with -agent-flags", err)
	}
	c, err := enroll.WithAutoConfig(loaded)
	if err != nil {
		return nil, err
	}
	servers := withoutPorts(c.Join.RetryJoin)
	if c.Auto.Config.Enabled {
		servers, h.requested.Datacenter = c.Auto.Config.Servers, c.Node.Datacenter
		h.requested.ACL = map[string]string{"default_policy": c.ACL.DefaultPolicy, "down_policy": c.ACL.DownPolicy,
			"policy_ttl": c.ACL.PolicyTTL.String(), "role_ttl": c.ACL.RoleTTL.String(), "token_ttl": c.ACL.TokenTTL.String()}
	}
	if !named {
		h.requested.Enrollment.Servers = servers
	}
	if h.requested.Enrollment.InPlace || h.requested.Server != nil {
		return c, checkFormer(c)
	}
	return c, nil
}

// checkFormer fails unless c belongs to a secure agent, and matches its data directory.
func checkFormer(c *config.Config) error {
	_, err := os.Stat(filepath.Join(c.DataDir(), datadir.LockFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("no Lictor agent has run in %s: check -config-dir, and pass the agent's command-line flags with -agent-flags", c.DataDir())
	case err != nil:
		return err
	case c.Server.Server != exists(filepath.Join(c.DataDir(), "raft")):
		return fmt.Errorf("server = %t does not match the data in %s: check the join token's role and -agent-flags", c.Server.Server, c.DataDir())
	case c.Enrollment.Enabled:
		return errors.New("the configuration already enables enrollment: omit -adopt")
	case !c.ACL.Enabled:
		return errors.New("this agent does not enforce ACLs: first set acl.enabled")
	}
	return nil
}

// exchange enrolls the host. It reports the effects of a join token before it uses one, and when the host turns out to need one.
func (h *host) exchange(ctx context.Context, state *enroll.Host, former *config.Config, joinToken string) error {
	if len(h.config.Enrollment.Servers) == 0 {
		return errors.New("retry_join is not set: give the address of a server")
	}
	report := func(ctx context.Context) error {
		losses, err := state.Losses(ctx, former)
		for _, loss := range losses {
			h.console.Warnf("Warning: with a join token, the host loses %s\n", cli.Printable(loss))
		}
		return err
	}
	if joinToken != "" {
		if err := h.callServers(ctx, report); err != nil {
			return err
		}
	}
	err := h.callServers(ctx, func(ctx context.Context) error { return state.Adopt(ctx, former, joinToken) })
	if joinToken == "" && rpc.CodeOf(err) == rpc.PermissionDenied {
		advice := errors.New("without a certificate file and an agent token that has only its node identity, a host needs -adopt with -token-file")
		return errors.Join(err, advice, h.callServers(ctx, report))
	}
	return err
}

// withoutPorts removes the gossip ports from join addresses.
func withoutPorts(addresses []string) (hosts []string) {
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil && !strings.Contains(address, "provider=") {
			address = host
		}
		hosts = append(hosts, address)
	}
	return hosts
}
