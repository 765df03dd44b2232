// Package gossip provides cluster membership and failure detection on top of serf and memberlist. A Pool is either the
// LAN pool of all agents in a datacenter or the WAN pool of all federated servers.
//
// A pool manages member tags, gossip keys, user events and network coordinates. It reports membership changes on a
// channel and does not depend on the catalog or Raft. See DESIGN.md.
package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"time"

	"lictor/gossip/broadcast"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

// Kind identifies a pool as LAN or WAN.
type Kind int

// The LAN pool holds all agents of one datacenter. The WAN pool holds the servers of all datacenters.
const (
	LAN Kind = iota
	WAN
)

// String returns "lan" or "wan", as logs and statistics name the pool.
func (k Kind) String() string {
	if k == WAN {
		return "wan"
	}
	return "lan"
}

// fileName is the base name of the pool's files under DataDir/serf.
func (k Kind) fileName() string {
	if k == WAN {
		return "remote"
	}
	return "local"
}

// Errors that callers can test with errors.Is.
var (
	// ErrNotRunning is returned by operations on a pool that was not started, or was stopped.
	ErrNotRunning = errors.New("gossip pool is not running")
	// ErrNoMember is returned by ForceLeave for an unknown member.
	ErrNoMember = errors.New("no member with that name")
)

// DefaultReconnectTimeout is how long a failed member is retried before it is reaped.
const DefaultReconnectTimeout = 72 * time.Hour

// MaxNodeName is the maximum length in bytes of a local or remote member name.
const MaxNodeName = 128

// Config configures a Pool. Only NodeName is required.
type Config struct {
	Kind Kind
	// Tick aligns the check of the keyring file with the agent's other checks.
	Tick retry.Tick
	// NodeName is the agent's name. In the WAN pool the member is called NodeName.Datacenter.
	NodeName string
	// Tags are advertised to the other members.
	Tags Tags

	// BindAddr is the IP address for TCP and UDP; empty means 0.0.0.0. BindPort 0 selects a free port.
	BindAddr string
	BindPort int
	// AdvertiseAddr is the IP address advertised to other members. It defaults to BindAddr, or to a private address of this host if
	// BindAddr is a wildcard. AdvertisePort defaults to the bound port.
	AdvertiseAddr string
	AdvertisePort int
	// Transport must be OverUDP in a LAN pool.
	Transport Transport
	// TLS connects to members that use OverTLS, and may be nil otherwise. OverTLS requires it, ignores BindAddr and BindPort, and
	// expects the server RPC port in AdvertisePort.
	TLS *TLSTransport
	// Gateways reaches other datacenters through mesh gateways. It is for the WAN pool, and may be nil. Such connections arrive at
	// TLS.Listener.
	Gateways *GatewayTransport
	// AllowedCIDRs restricts members to these networks. Empty allows all.
	AllowedCIDRs []netip.Prefix

	// DataDir holds the serf snapshot, rejoin list and keyring in its "serf" subdirectory. Empty disables persistence.
	DataDir string
	// RetryJoin is the agent's retry_join. The pool only compares it: a change since the last run drops the former clusters.
	RetryJoin []string
	// RejoinAfterLeave rejoins from the snapshot even after a graceful leave.
	RejoinAfterLeave bool
	// ReconnectTimeout is how long a failed member is retried before it is reaped; 0 means DefaultReconnectTimeout.
	// A member's own Tags.ReconnectTimeout overrides it.
	ReconnectTimeout time.Duration

	Encryption         Encryption
	Tuning             Tuning
	DisableCoordinates bool

	// DetectConsul makes the pool check for Consul servers.
	DetectConsul bool
	// AwaitingRestore reports whether this server must not admit client agents yet. It must not block or call the pool, and
	// requires DetectConsul. It may be nil.
	AwaitingRestore func() bool
	// OnlyDevServers keeps a server in the LAN pool away from servers without Tags.Dev until it has a cluster. It needs DetectConsul.
	OnlyDevServers bool
	// OnOtherHost reports whether an address belongs to another host. A -dev server that advertises loopback sets it, and then joins
	// no cluster with a member there. It needs DetectConsul, and may be nil.
	OnOtherHost func(netip.Addr) bool
	// RefusesDatacenter reports whether a datacenter's servers must not be members. It must not block or call the pool, and may be nil.
	RefusesDatacenter func(name string) bool
	// ClusterID replaces Tags.ClusterID when the pool starts, for a server that opens its data after New. It may be nil.
	ClusterID func() string

	// Logger receives the logs of the pool, serf and memberlist. Nil discards them.
	Logger *slog.Logger
	// Problems receives refusals, failing probes and duplicates of this agent. It may be nil.
	Problems *problem.Tracker
	// Network opens the pool's sockets. Nil means Sockets().
	Network Network
}

// Encryption configures gossip encryption.
type Encryption struct {
	// Key is a base64 key of 16, 24 or 32 bytes. An existing keyring file takes precedence. With neither, gossip is not encrypted.
	Key string
	// DisableFile keeps the keyring only in memory.
	DisableFile bool
	// AcceptPlaintext and SendPlaintext allow encryption to be enabled or disabled in a rolling restart.
	AcceptPlaintext bool
	SendPlaintext   bool
}

// Tuning holds the gossip protocol parameters. Zero fields default to DefaultTuning. In a LAN pool, the default RetransmitMult
// falls as the pool grows.
type Tuning struct {
	GossipNodes    int
	GossipInterval time.Duration
	ProbeInterval  time.Duration
	ProbeTimeout   time.Duration
	SuspicionMult  int
	RetransmitMult int
}

// DefaultTuning returns the default protocol parameters for a kind of pool.
func DefaultTuning(k Kind) Tuning {
	if k == WAN {
		return Tuning{4, 500 * time.Millisecond, 5 * time.Second, 3 * time.Second, 6, 4}
	}
	return Tuning{3, 200 * time.Millisecond, time.Second, 500 * time.Millisecond, 4, broadcast.SmallPoolRetransmitMult}
}

// withDefaults returns t with its zero fields taken from d.
func (t Tuning) withDefaults(d Tuning) Tuning {
	setDefault(&t.GossipNodes, d.GossipNodes)
	setDefault(&t.GossipInterval, d.GossipInterval)
	setDefault(&t.ProbeInterval, d.ProbeInterval)
	setDefault(&t.ProbeTimeout, d.ProbeTimeout)
	setDefault(&t.SuspicionMult, d.SuspicionMult)
	setDefault(&t.RetransmitMult, d.RetransmitMult)
	return t
}

func setDefault[T comparable](v *T, def T) {
	var zero T
	if *v == zero {
		*v = def
	}
}

// memberName returns this agent's name in the pool.
func (c *Config) memberName() string {
	if c.Kind == WAN && c.Tags.Datacenter != "" {
		return c.NodeName + "." + c.Tags.Datacenter
	}
	return c.NodeName
}

// snapshotPath returns the path of serf's snapshot, or "" if there is no data directory.
func (c *Config) snapshotPath() string {
	if c.DataDir == "" {
		return ""
	}
	return filepath.Join(c.DataDir, "serf", c.Kind.fileName()+".snapshot")
}

// rejoinListPath returns the path of the rejoin list, or "" if there is no data directory.
func (c *Config) rejoinListPath() string {
	if c.DataDir == "" {
		return ""
	}
	return filepath.Join(c.DataDir, "serf", c.Kind.fileName()+".members")
}

// keyringPath returns the path of the keyring file, or "" if the keyring is not persisted.
func (c *Config) keyringPath() string {
	if c.DataDir == "" || c.Encryption.DisableFile {
		return ""
	}
	return filepath.Join(c.DataDir, "serf", c.Kind.fileName()+".keyring")
}

func (c *Config) validate() error {
	if c.NodeName == "" {
		return errors.New("node name must not be empty")
	}
	if n := len(c.memberName()); n > MaxNodeName {
		return fmt.Errorf("node name of %d bytes is longer than %d", n, MaxNodeName)
	}
	if c.Kind == WAN && !c.Tags.Server {
		return errors.New("only servers can join the WAN pool")
	}
	if c.Kind == LAN && (c.Transport != OverUDP || c.TLS != nil) {
		return errors.New("gossip transport can only be set for the WAN pool")
	}
	if c.Gateways != nil && c.TLS == nil {
		return errors.New("gossip through mesh gateways requires the WAN pool, and TLS on the server RPC port")
	}
	if c.Transport == OverTLS && c.TLS == nil {
		return errors.New("gossip transport tls requires TLS on the server RPC port")
	}
	for _, f := range []struct{ name, addr string }{{"bind", c.BindAddr}, {"advertise", c.AdvertiseAddr}} {
		if f.addr == "" {
			continue
		}
		if _, err := netip.ParseAddr(f.addr); err != nil {
			return fmt.Errorf("%s address %q is not an IP address", f.name, f.addr)
		}
	}
	for _, port := range []int{c.BindPort, c.AdvertisePort} {
		if port < 0 || port > 65535 {
			return fmt.Errorf("port %d is out of range", port)
		}
	}
	t := c.Tuning
	if t.GossipNodes < 0 || t.GossipInterval < 0 || t.ProbeInterval < 0 || t.ProbeTimeout < 0 ||
		t.SuspicionMult < 0 || t.RetransmitMult < 0 || c.ReconnectTimeout < 0 {
		return errors.New("gossip timing must not be negative")
	}
	return nil
}
