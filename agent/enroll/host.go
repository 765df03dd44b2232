// Package enroll is the agent's side of enrollment. A Host joins or founds a cluster and persists the credentials, and a Renewer
// keeps them current in a running agent. Package enrollment is the servers' side.
package enroll

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"lictor/agent/config"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/sys/atomicfile"
)

// Config configures a Host.
type Config struct {
	Settings func() *config.Config // with reloads applied
	Keyring  *atrest.Keyring
	// Dial opens a TCP connection from the agent's bind address.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// DialFrom is Dial from another address. It fails if the host does not have that address.
	DialFrom func(ctx context.Context, source netip.Addr, address string) (net.Conn, error)
	// Discover replaces cloud auto-join queries with addresses. On error it also returns the partial result.
	Discover func(ctx context.Context, addresses []string) ([]string, error)
}

// A Host is the enrollment of one data directory. The CLI may open it beside a running agent, which then adopts what the CLI has
// saved. Only one goroutine may change a Host, but any may read it.
type Host struct {
	cfg   Config
	state atomic.Pointer[record] // never nil

	mu     sync.Mutex  // guards the file and onDisk
	onDisk fs.FileInfo // of the file that was last read or written
}

// Path returns the file with an agent's secrets, which encryption_at_rest covers.
func Path(dataDir string) string { return filepath.Join(config.EnrollmentDir(dataDir), "state.json") }

// Open reads the saved credentials, if there are any.
func Open(c Config) (*Host, error) {
	h := &Host{cfg: c}
	h.state.Store(new(record))
	_, err := h.reread()
	return h, err
}

func (h *Host) dataDir() string { return h.cfg.Settings().DataDir() }

// Enrolled reports whether the host has credentials, which may have expired.
func (h *Host) Enrolled() bool { return h.state.Load().Key != "" }

// Roots returns the trusted CA certificates in PEM.
func (h *Host) Roots() []string { return h.state.Load().Response.Roots }

// RecoveryToken returns the default of acl.tokens.agent_recovery.
func (h *Host) RecoveryToken() string { return h.state.Load().RecoveryToken }

// GossipKeys returns the saved keyring, primary key first.
func (h *Host) GossipKeys() []string { return h.state.Load().Response.GossipKeys }

// OnlyServer reports whether this host was the cluster's only server when it last ran.
func (h *Host) OnlyServer() bool { return h.state.Load().OnlyServer }

func gossipAddresses(resp *enrollment.Response) (addresses []string) {
	for _, s := range resp.Servers {
		addresses = append(addresses, s.Gossip)
	}
	return addresses
}

// GossipAddresses returns the last known servers, followed by the configured addresses that name no RPC port.
func (h *Host) GossipAddresses() []string {
	addresses := gossipAddresses(&h.state.Load().Response)
	for _, address := range h.cfg.Settings().Enrollment.Servers {
		if _, _, err := net.SplitHostPort(address); err != nil || config.IsCloudAutoJoin(address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// replacement returns the file's metadata if another process has replaced it, or else nil. The caller holds mu.
func (h *Host) replacement() (fs.FileInfo, error) {
	info, err := os.Stat(Path(h.dataDir()))
	if errors.Is(err, fs.ErrNotExist) || (err == nil && os.SameFile(info, h.onDisk) && info.ModTime().Equal(h.onDisk.ModTime())) {
		return nil, nil
	}
	return info, err
}

// reread loads the file if another process has replaced it. A corrupt file is reported once, and may then be overwritten.
func (h *Host) reread() (loaded bool, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	info, err := h.replacement()
	if info == nil {
		return false, err
	}
	path := Path(h.dataDir())
	text, err := h.cfg.Keyring.ReadFile(path)
	if err != nil { // the CLI may not have changed the owner yet
		return false, err
	}
	h.onDisk = info
	r := new(record)
	if err = json.Unmarshal(text, r); err == nil {
		_, err = r.credentials()
	}
	if err != nil {
		return false, fmt.Errorf("%s is corrupt (delete it and run lictor cluster join): %w", path, err)
	}
	h.state.Store(r)
	return true, nil
}

// save persists the current state, unless another process has written a file that reread has not loaded.
func (h *Host) save() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if info, err := h.replacement(); info != nil || err != nil {
		return cmp.Or(err, fmt.Errorf("%s was replaced by another process", Path(h.dataDir())))
	}
	return h.write(h.state.Load())
}

// write replaces the file. The caller holds mu.
func (h *Host) write(r *record) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	path := Path(h.dataDir())
	if err := atomicfile.Replace(path, h.cfg.Keyring.Encrypt(path, text), 0o600); err != nil {
		return err
	}
	h.onDisk, err = os.Stat(path)
	return err
}

// create persists the identity and the credentials of a join or a founding.
func (h *Host) create(r *record) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	r.RecoveryToken = cmp.Or(r.RecoveryToken, uuid.NewString())
	identity, err := json.Marshal(h.cfg.Settings().Identity())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(config.EnrollmentDir(h.dataDir()), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Replace(config.IdentityPath(h.dataDir()), identity, 0o600); err != nil {
		return err
	}
	if err := h.write(r); err != nil {
		return err
	}
	h.state.Store(r)
	return atomicfile.SyncDir(h.dataDir())
}

// Reencrypt rewrites the saved credentials with the active encryption key.
func (h *Host) Reencrypt() error { return h.save() }

// has reports whether a file exists in the data directory.
func (h *Host) has(name string) bool {
	_, err := os.Stat(filepath.Join(h.dataDir(), name))
	return err == nil
}

// refuseUsed fails if an agent of some cluster has left data or secrets in the data directory.
func (h *Host) refuseUsed() error {
	for _, name := range []string{"raft", "serf/local.keyring", "acl-tokens.json"} {
		if h.has(name) {
			return fmt.Errorf("%s has the data of another cluster, or of an agent that has not enrolled (%s): "+
				"use an empty data directory, or keep the data with lictor cluster adopt and join -adopt", h.dataDir(), name)
		}
	}
	return nil
}
