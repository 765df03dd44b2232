package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/agent/autoconfig"
	"lictor/agent/config"
	"lictor/agent/enroll"
	"lictor/agent/local"
	"lictor/agent/server"
	"lictor/agent/token"
	"lictor/httpapi"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/rpc"
)

// keyRotator reports and rotates the keys that encrypt the data directory.
type keyRotator struct {
	dataDir string // "" in dev mode
	keyring *atrest.Keyring
	files   *abandon.Runner
	tokens  *token.Store
	local   *local.State
	source  credentialSource
	server  *server.Server // nil on client agents
}

// openKeys reads the key file at startup.
func (d *dataDirectory) openKeys() error {
	keys, err := loadKeys(d.Cfg)
	if err != nil {
		return err
	}
	d.keyring.SetKeys(keys)
	return nil
}

func loadKeys(c *config.Config) (*atrest.Keys, error) {
	if c.AtRest.KeyFile == "" {
		return nil, nil
	}
	keys, err := atrest.Load(c.AtRest.KeyFile, !c.AtRest.Enabled)
	if err != nil {
		return nil, fmt.Errorf("encryption_at_rest.key_file: %w", err)
	}
	return keys, nil
}

// newKeys rereads the key file. It fails if a key in use is missing.
func (k *keyRotator) newKeys(ctx context.Context, c *config.Config) (*atrest.Keys, error) {
	if k.dataDir == "" {
		return nil, nil
	}
	keys, err := abandon.Do(ctx, k.files, "read encryption_at_rest.key_file "+c.AtRest.KeyFile, func() (*atrest.Keys, error) { return loadKeys(c) })
	if err != nil {
		return nil, err
	}
	missing := slices.DeleteFunc(k.keyring.Keys().IDs(), func(id atrest.ID) bool { return keys.Require(id) == nil })
	if len(missing) == 0 {
		return keys, nil
	}
	usage, err := k.keyUsage()
	if err != nil {
		return nil, err
	}
	for _, id := range missing {
		for _, u := range usage.Under {
			if u.Key == id.String() {
				return nil, fmt.Errorf("encryption_at_rest.key_file: key %s is still in use but missing from %q: add it back "+
					"after the first key and run lictor operator at-rest rotate", id, c.AtRest.KeyFile)
			}
		}
	}
	return keys, nil
}

// encryptedFiles lists the files that are encrypted as a whole.
func (k *keyRotator) encryptedFiles() ([]string, error) {
	files, err := k.local.Files()
	if err != nil {
		return nil, err
	}
	files = slices.DeleteFunc(files, func(path string) bool { return strings.HasSuffix(path, atomicfile.Temporary) })
	return append(files, filepath.Join(k.dataDir, "acl-tokens.json"), autoconfig.Path(k.dataDir), autoconfig.CertPath(k.dataDir), enroll.Path(k.dataDir)), nil
}

// keyUsage scans the data directory for key usage.
func (k *keyRotator) keyUsage() (*httpapi.AtRestReport, error) {
	keys := k.keyring.Keys()
	r := &httpapi.AtRestReport{File: keys.Path(), Done: true, Unused: []string{}, Under: []httpapi.AtRestUse{}}
	if id, ok := keys.PrimaryID(); ok {
		r.Writes = id.String()
	}
	use := map[string]*httpapi.AtRestUse{}
	entryFor := func(key string) *httpapi.AtRestUse {
		if use[key] == nil {
			use[key] = &httpapi.AtRestUse{Key: key}
		}
		return use[key]
	}
	if err := k.countFiles(func(key string) { entryFor(key).Files++ }); err != nil {
		return nil, err
	}
	if k.server != nil {
		sealed, err := k.server.Raft.KeyUsage()
		if err != nil {
			return nil, err
		}
		for key, n := range sealed.Entries {
			entryFor(key).Entries = n
		}
		for key, n := range sealed.Snapshots {
			entryFor(key).Snapshots = n
		}
		for key, n := range sealed.Discarded {
			entryFor(key).Files += n
		}
		r.Restart = sealed.Remains
	}
	for key, u := range use {
		r.Under = append(r.Under, *u)
		r.Done = r.Done && key == r.Writes
	}
	slices.SortFunc(r.Under, func(x, y httpapi.AtRestUse) int { return strings.Compare(x.Key, y.Key) })
	for _, id := range keys.IDs() {
		if key := id.String(); use[key] == nil && key != r.Writes {
			r.Unused = append(r.Unused, key)
		}
	}
	return r, nil
}

// countFiles reports the key ID of each file, "" for plaintext.
func (k *keyRotator) countFiles(count func(key string)) error {
	files, err := k.encryptedFiles()
	if err != nil {
		return err
	}
	for _, path := range files {
		id, sealed, err := atrest.KeyOfFile(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case sealed:
			count(id.String())
		default:
			count("")
		}
	}
	return nil
}

// errNoDataDir is returned in dev mode.
func errNoDataDir() error {
	return rpc.Errorf(rpc.Invalid, "this agent runs with -dev and stores no data on disk")
}

// AtRest reports key usage.
func (p process) AtRest() (any, error) {
	if p.Cfg.DataDir() == "" {
		return nil, errNoDataDir()
	}
	return p.keyRotator().keyUsage()
}

// rotationTimeout limits the wait for a snapshot that covers all earlier writes.
const rotationTimeout = 2 * time.Minute

// RotateAtRest rereads the key file and re-encrypts the data directory.
func (p process) RotateAtRest(ctx context.Context) (any, error) {
	if p.Cfg.DataDir() == "" {
		return nil, errNoDataDir()
	}
	if err := p.reload.Lock(p.ctx); err != nil {
		return nil, err
	}
	defer p.reload.Unlock()
	keys, err := p.keyRotator().newKeys(p.ctx, p.current.Load())
	if err != nil {
		return nil, err
	}
	p.keyring.SetKeys(keys)
	ctx, cancel := context.WithTimeout(ctx, rotationTimeout)
	defer cancel()
	if err := p.keyRotator().reencrypt(ctx); err != nil {
		return nil, err
	}
	usage, err := p.keyRotator().keyUsage()
	if err == nil {
		p.Log.Info("re-encrypted stored data with the active key", "key", usage.Writes, "done", usage.Done, "restart", usage.Restart)
	}
	return usage, err
}

// reencrypt rewrites all stored data with the active key.
func (k *keyRotator) reencrypt(ctx context.Context) error {
	if err := k.local.Reencrypt(); err != nil {
		return err
	}
	if err := k.tokens.Reencrypt(); err != nil {
		return err
	}
	if err := k.source.reencrypt(); err != nil {
		return err
	}
	if k.server == nil {
		return nil
	}
	if err := k.server.Raft.Reencrypt(ctx); err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	return nil
}

func (a *Agent) keyRotator() *keyRotator {
	return &keyRotator{dataDir: a.Cfg.DataDir(), keyring: &a.keyring, files: a.files, tokens: a.Tokens, local: a.local, source: a.credentials, server: a.server}
}
