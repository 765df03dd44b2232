package gossip

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/textfile"
)

var errKeyEncoding = errors.New(`gossip key is not base64: "lictor keygen" makes one`)

// ParseKey decodes the base64 form of a gossip key and checks that it has 16, 24 or 32 bytes.
func ParseKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errKeyEncoding
	}
	if err := memberlist.ValidateKey(key); err != nil {
		return nil, fmt.Errorf("gossip key of %d bytes: %w", len(key), err)
	}
	return key, nil
}

// keyStore holds a pool's keyring and persists it. A configured key is written only after another member is seen to use it or
// SaveKeyring is called, so that a mistyped key does not outlive the corrected configuration.
type keyStore struct {
	ring    *memberlist.Keyring // nil if gossip is not encrypted
	path    string
	watcher atomic.Pointer[keyWatcher] // see WatchKeys

	mu     sync.Mutex // guards the fields below and the file
	saved  bool
	onDisk os.FileInfo // the file's state after the last syncFile
}

// keySyncInterval is the time between checks of the keyring file.
const keySyncInterval = time.Second

// openKeyStore loads the keyring file, or uses the configured key if there is no file.
func openKeyStore(cfg *Config, log *slog.Logger) (*keyStore, error) {
	k := &keyStore{path: cfg.keyringPath()}
	var configured []byte
	if cfg.Encryption.Key != "" {
		key, err := ParseKey(cfg.Encryption.Key)
		if err != nil {
			return nil, err
		}
		configured = key
	}
	stored, err := readKeyring(k.path)
	if err != nil {
		return nil, err
	}
	switch {
	case len(stored) > 0:
		k.saved = true
		k.ring, err = memberlist.NewKeyring(stored, stored[0])
		if configured != nil && !containsKey(stored, configured) {
			log.Warn("configured gossip key is not in the keyring file and is ignored", "file", k.path)
		}
	case configured != nil:
		k.ring, err = memberlist.NewKeyring(nil, configured)
	}
	if err != nil {
		return nil, fmt.Errorf("gossip keyring: %w", err)
	}
	return k, nil
}

func containsKey(ring [][]byte, key []byte) bool {
	for _, k := range ring {
		if string(k) == string(key) {
			return true
		}
	}
	return false
}

// readKeyring reads a JSON list of base64 keys, primary key first. It returns nil if path is empty or does not exist.
func readKeyring(path string) ([][]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read gossip keyring: %w", err)
	}
	var texts []string
	if err := textfile.ParseJSON(data, &texts); err != nil {
		return nil, fmt.Errorf("gossip keyring %s: %w", path, err)
	}
	if len(texts) == 0 {
		return nil, fmt.Errorf("gossip keyring %s contains no keys", path)
	}
	ring := make([][]byte, len(texts))
	for i, text := range texts {
		if ring[i], err = ParseKey(text); err != nil {
			return nil, fmt.Errorf("gossip keyring %s: key %d: %w", path, i+1, err)
		}
	}
	return ring, nil
}

// save writes the keyring unless the file already exists.
func (k *keyStore) save() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.saved || k.ring == nil || k.path == "" {
		return nil
	}
	if _, err := os.Stat(k.path); err == nil {
		k.saved = true // serf wrote the file during a keyring operation
		return nil
	}
	if err := writeKeyring(k.path, k.ring.GetKeys()); err != nil {
		return err
	}
	k.saved = true
	return nil
}

// runSync calls syncFile periodically until ctx ends.
func (k *keyStore) runSync(ctx context.Context, tick retry.Tick, log *slog.Logger) {
	for retry.Sleep(ctx, tick.Next(keySyncInterval)) == nil {
		if err := k.syncFile(); err != nil {
			log.Error("failed to save gossip keyring", "error", err)
		}
	}
}

// syncFile rewrites the keyring file atomically and durably if it has changed. Serf writes the file in place without fsync, so a
// power loss could leave it corrupt and the agent unable to start.
func (k *keyStore) syncFile() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	for {
		info, err := os.Stat(k.path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the key is not verified yet
		}
		if err != nil {
			return err
		}
		if old := k.onDisk; old != nil && os.SameFile(info, old) && info.ModTime().Equal(old.ModTime()) && info.Size() == old.Size() {
			return nil
		}
		ring := k.ring.GetKeys()
		if err := writeKeyring(k.path, ring); err != nil {
			return err
		}
		if info, err = os.Stat(k.path); err != nil {
			return err
		}
		// Serf updates the keyring before the file. If it did so meanwhile, the write above was stale and is repeated.
		if slices.EqualFunc(ring, k.ring.GetKeys(), bytes.Equal) {
			k.onDisk = info
		}
	}
}

// writeKeyring replaces the file atomically.
func writeKeyring(path string, ring [][]byte) error {
	texts := make([]string, len(ring))
	for i, key := range ring {
		texts[i] = base64.StdEncoding.EncodeToString(key)
	}
	data, err := json.MarshalIndent(texts, "", "  ")
	if err != nil {
		return fmt.Errorf("encode gossip keyring: %w", err)
	}
	if err := atomicfile.Replace(path, data, 0o600); err != nil {
		return fmt.Errorf("write gossip keyring: %w", err)
	}
	return nil
}
