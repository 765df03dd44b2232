package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"lictor/agent/config"
	"lictor/agent/datadir"
	"lictor/agent/token"
	"lictor/internal/apiclient"
)

// wouldAdopt reports whether a server's data_dir is Consul's. It does not open the Raft files, which a running server has locked.
func wouldAdopt(c *config.Config) bool {
	_, raftErr := os.Stat(filepath.Join(c.Node.DataDir, "raft"))
	_, lockErr := os.Stat(filepath.Join(c.Node.DataDir, datadir.LockFile))
	return c.Server.Server && raftErr == nil && lockErr != nil
}

// checkDataDir reports what a Lictor server with this configuration would lack of the Consul server that it replaces.
func (k *clusterCheck) checkDataDir(ctx context.Context) error {
	c := k.config
	if c == nil || !c.Server.Server {
		return nil
	}
	self, err := k.client.Self(ctx)
	if err != nil || self.IsLictor() {
		return err
	}
	if _, err := os.ReadDir(filepath.Join(c.Node.DataDir, "serf")); errors.Is(err, fs.ErrPermission) {
		k.warn(fmt.Sprintf("Failed to check the data directory: %v.", err), "Run the check, and later Lictor, as Consul's user.")
		return nil
	}
	if c.ACL.Enabled {
		k.checkAgentTokens(&serverStatus{self})
	}
	if !wouldAdopt(c) {
		return nil
	}
	subdir := filepath.Join(c.Node.DataDir, datadir.Subdir)
	if !c.Server.AwaitRestore {
		k.warn(fmt.Sprintf("A Lictor server needs await_restore to adopt Consul's data directory %s.", c.Node.DataDir),
			"Start it as Consul's user with the flag -await-restore. Consul rejects the key, so keep it out of Consul's files.")
	}
	if c.Node.Adopted {
		k.block(fmt.Sprintf("%s is left from an earlier cutover, so a Lictor server would refuse to start.", subdir),
			"If Consul has the current data, delete that subdirectory on every server.")
	} else if err := datadir.CheckUnused(c.Node.DataDir); err != nil {
		k.warn(fmt.Sprintf("A Lictor server cannot adopt the data directory: %v.", err), "Move that subdirectory away.")
	}
	k.checkBootstrap()
	return k.checkCutoverToken(ctx)
}

// checkBootstrap reports the one setting with which an in-place cutover cannot form the new cluster.
func (k *clusterCheck) checkBootstrap() {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(k.members)) {
		if m := k.members[name]; m.IsServer() && m.Tags["bootstrap"] == "1" {
			names = append(names, name)
		}
	}
	report := k.warn // the operator may have corrected Lictor's configuration already
	if k.config.Server.Bootstrap {
		report = k.block
	}
	if len(names) > 1 {
		reportNames(report, names, "A cutover with -in-place will refuse, because "+severalBootstrap, severalBootstrapRemedy+".")
	}
}

// checkCutoverToken reports a token that an adopting server could not verify before the restore.
func (k *clusterCheck) checkCutoverToken(ctx context.Context) error {
	c := k.config
	if !c.ACL.Enabled {
		return nil
	}
	type link struct{ ID string }
	var self struct {
		SecretID string
		Local    bool
		Policies []link
	}
	if err := k.client.Get(ctx, "/v1/acl/token/self", nil, &self); err != nil && !apiclient.NotFound(err) {
		return err
	}
	const problem, remedy = "Before the restore, a Lictor server could not verify your token", ", or set acl.tokens.initial_management to your token."
	switch secondary := c.Primary() != ""; {
	case self.SecretID == c.ACL.Tokens.InitialManagement, secondary && !self.Local && len(c.Federate.RetryJoin) > 0:
	case secondary && !self.Local && !c.ACL.TokenReplication && c.Mesh.Connect.WANGateways: // retry_join_wan would turn that off
		k.warn(problem+", which only the primary datacenter stores.", "Set acl.tokens.initial_management to your token.")
	case secondary && !self.Local && !c.ACL.TokenReplication:
		k.warn(problem+", which only the primary datacenter stores.", "List the primary's servers in retry_join_wan"+remedy)
	case !slices.Contains(self.Policies, link{datadir.ManagementPolicyID}):
		k.warn(problem+", which is not linked to global-management directly.", "Run the cutover with a token that is"+remedy)
	}
	return nil
}

// checkAgentTokens reports tokens from "consul acl set-agent-token" that would not carry over.
func (k *clusterCheck) checkAgentTokens(self *serverStatus) {
	c := k.config
	consulSaves := self.savesTokens(c.ACL.Persistence || !wouldAdopt(c))
	if wouldAdopt(c) && c.ACL.Persistence && consulSaves {
		return
	}
	t := c.ACL.Tokens
	next := map[string]string{token.Default: t.Default, token.Agent: t.Agent, token.Replication: t.Replication,
		token.DNS: t.DNS, token.ConfigFile: t.ConfigFile}
	if copied, err := savedTokens(c.Node.DataDir); err == nil && c.ACL.Persistence {
		maps.Copy(next, copied)
		if !consulSaves {
			reportNames(k.warn, slices.Sorted(maps.Keys(copied)), "Consul runs without token persistence, so these tokens in acl-tokens.json may be outdated",
				"A Lictor server would prefer them to acl.tokens. Move the file out of the data directory, and set the current tokens in acl.tokens.")
		}
	}
	const remedy = "Set them in acl.tokens, or DNS, registrations or replication can fail after the cutover. An adopted data directory keeps them " +
		"only if Consul ran with acl.enable_token_persistence when you set them, and Lictor has that setting too."
	var missing []string
	if saved, err := savedTokens(self.DebugConfig.DataDir); err == nil && self.Config.Server && consulSaves {
		for _, name := range slices.Sorted(maps.Keys(next)) {
			if saved[name] != "" && next[name] == "" && (name != token.Replication || c.Primary() != "") {
				missing = append(missing, name)
			}
		}
		reportNames(k.block, missing, "A Lictor server with this configuration would lack agent tokens that Consul has saved", remedy)
		return
	}
	if c.ACL.DefaultPolicy == "deny" && next[token.Default] == "" {
		if next[token.Agent] == "" {
			missing = append(missing, token.Agent)
		}
		if next[token.DNS] == "" {
			missing = append(missing, token.Default)
		}
	}
	reportNames(k.warn, missing, "If you set these agent tokens through Consul's API, they do not carry over", remedy)
	if c.Primary() != "" && next[token.Replication] == "" {
		k.block("A Lictor server with this configuration would have no replication token, so ACL replication would stop.",
			"Set acl.tokens.replication. A token from Consul's API carries over only in its data directory, with acl.enable_token_persistence.")
	}
}

// savesTokens reports whether a Consul server uses acl-tokens.json, or fallback if that is unknown: DebugConfig has no stable format.
func (s *serverStatus) savesTokens(fallback bool) bool {
	if !s.Config.Server {
		return fallback
	}
	return *cmp.Or(s.DebugConfig.ACLTokens.EnablePersistence, s.DebugConfig.ACLEnableTokenPersistence, &fallback)
}

// savedTokens returns the agent tokens in a data directory, by name.
func savedTokens(dataDir string) (tokens map[string]string, err error) {
	content, err := os.ReadFile(filepath.Join(dataDir, "acl-tokens.json"))
	if err == nil {
		err = json.Unmarshal(content, &tokens)
	}
	maps.DeleteFunc(tokens, func(_, secret string) bool { return secret == "" })
	return tokens, err
}
