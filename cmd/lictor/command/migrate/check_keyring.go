package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"lictor/agent/config"
	"lictor/gossip"
)

// checkKeyrings compares an agent's configured gossip key with the keyrings. After a key rotation, Consul ignores encrypt in favor
// of the keyring files in its data directory, which a Lictor server inherits only if it adopts that directory.
func (k *clusterCheck) checkKeyrings(ctx context.Context) error {
	c := k.config
	if c == nil || !k.encrypted {
		return nil
	}
	rings, err := listKeyrings(ctx, k.client, k.federated && c.Server.Server, func(err error) {
		k.warn(fmt.Sprintf("Failed to list the WAN gossip keyring: %v", err), "Check that serf/remote.keyring and serf/local.keyring hold the same keys on a server.")
	})
	if err != nil {
		return err
	}
	lan, lanFile, lanErr := startupKeys(c, "local.keyring")
	wan, wanFile, wanErr := startupKeys(c, "remote.keyring")
	if err := errors.Join(lanErr, wanErr); err != nil {
		return err
	}
	files := slices.Concat(lanFile, wanFile)
	switch err := rings.accept(lan, wan); {
	case err == nil:
	case wouldAdopt(c) && len(files) > 0:
		k.block(fmt.Sprintf("A Lictor server with Consul's keyring files %q %v.", files, err),
			"Finish the key rotation, so that \"consul keyring -list\" shows one key on every member.")
	case c.Server.Server && len(files) > 0:
		k.block(fmt.Sprintf("A Lictor server with the keyring files %q, which override encrypt, %v.", files, err),
			"Before the cutover, stop that server and delete these files. Then "+keyringRemedy+".")
	case c.Server.Server:
		k.block(fmt.Sprintf("A Lictor server with this configuration's encrypt %v.", err), "Before the cutover, "+keyringRemedy+".")
	default:
		k.warn(fmt.Sprintf("With an empty data directory, an agent with this configuration's encrypt %v.", err),
			"A client that keeps its data directory is not affected. Run the check with a server's configuration, including server = true.")
	}
	return nil
}

// startupKeys returns the fingerprints of the keys that a new server would start with, and the keyring file that holds them, if any.
// A keyring file counts only in a directory that the server would adopt, or with await_restore.
func startupKeys(c *config.Config, keyringFile string) (fingerprints, files []string, err error) {
	var keys []string
	if (c.Server.AwaitRestore || wouldAdopt(c)) && !c.Node.DisableKeyring {
		path := filepath.Join(c.Node.DataDir, "serf", keyringFile)
		content, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(content, &keys)
		}
		unreadable := errors.Is(err, fs.ErrPermission) && !c.Server.AwaitRestore // checkDataDir warns of it
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !unreadable {
			return nil, nil, fmt.Errorf("read %s: %w", path, err)
		}
		if len(keys) > 0 {
			files = []string{path}
		}
	}
	if len(keys) == 0 && c.Gossip.EncryptKey != "" {
		keys = []string{c.Gossip.EncryptKey}
	}
	for _, text := range keys {
		key, err := gossip.ParseKey(text)
		if err != nil {
			return nil, nil, err
		}
		fingerprints = append(fingerprints, gossip.KeyFingerprint(key))
	}
	return fingerprints, files, nil
}
