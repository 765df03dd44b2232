package autopilot

import (
	"context"
	"fmt"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

//go:generate go tool msgp -o config_gen.go -tests=false -io=false

// An Config says how the leader looks after the other servers, as clients see it and as it is stored.
type Config struct {
	CleanupDeadServers      bool             // remove failed servers once a new one has come
	LastContactThreshold    catalog.Duration // how long a healthy server may be out of contact with the leader
	MaxTrailingLogs         uint64           // log entries that a healthy server may be behind the leader
	MinQuorum               uint             // servers below which none is removed
	ServerStabilizationTime catalog.Duration // how long a server must be healthy before it may vote
	RedundancyZoneTag       string           // key of node metadata
	DisableUpgradeMigration bool
	UpgradeVersionTag       string // key of node metadata
	CreateIndex             uint64
	ModifyIndex             uint64
}

// DefaultConfig is the configuration of a cluster that was not told anything else, and what is left out of a new
// one means.
func DefaultConfig() Config {
	return Config{CleanupDeadServers: true, LastContactThreshold: catalog.Duration(200 * time.Millisecond),
		MaxTrailingLogs: 250, ServerStabilizationTime: catalog.Duration(10 * time.Second)}
}

// autopilotTable has one row.
var autopilotTable = state.NewTable("autopilot-config", func(*Config) string { return state.Key("config") })

func autopilotOf(tx *state.Tx) *Config {
	return autopilotTable.Get(tx, state.Key("config"))
}

// A SetConfig replaces the configuration. It answers whether it did: with CAS, only if its ModifyIndex is Index,
// where 0 means that there is none yet.
type SetConfig struct {
	Config Config
	CAS    bool
	Index  uint64
}

// Apply answers a bool.
func (s *SetConfig) Apply(tx *state.Tx) (any, error) {
	old := autopilotOf(tx)
	var at uint64
	config := s.Config
	config.CreateIndex, config.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		at, config.CreateIndex = old.ModifyIndex, old.CreateIndex
	}
	if s.CAS && at != s.Index {
		return false, nil
	}
	autopilotTable.Insert(tx, &config)
	return true, nil
}

// The methods about autopilot's configuration.
var (
	GetConfigMethod = rpc.Method[state.ReadOptions, Config]{Name: "Operator.AutopilotGetConfiguration", Anywhere: true, Repeatable: true}
	SetConfigMethod = rpc.Method[SetConfig, bool]{Name: "Operator.AutopilotSetConfiguration"}
)

// GetConfig answers the configuration.
func (s *Service) GetConfig(ctx context.Context, az acl.Authorizer, opts *state.ReadOptions) (Config, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Config{}, err
	}
	config := DefaultConfig()
	_, err := state.Read(ctx, s.Node, *opts, func(tx *state.Tx) error {
		if have := autopilotOf(tx); have != nil {
			config = *have
		}
		return nil
	})
	return config, err
}

// SetConfig replaces the configuration, and answers whether it did.
func (s *Service) SetConfig(ctx context.Context, az acl.Authorizer, set *SetConfig) (bool, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return false, err
	}
	if set.Config.LastContactThreshold < 0 || set.Config.ServerStabilizationTime < 0 {
		return false, rpc.Errorf(rpc.Invalid, "LastContactThreshold and ServerStabilizationTime must not be negative")
	}
	answer, err := s.Node.Apply(ctx, set)
	if err != nil {
		return false, err
	}
	return answer.(bool), nil
}

// EnsureConfig stores the first configuration of a cluster, unless there is one: a duty of the leader.
func (s *Service) EnsureConfig(ctx context.Context, first Config) error {
	if autopilotOf(s.Node.DB().Read()) != nil {
		return nil
	}
	_, err := s.Node.Apply(ctx, &SetConfig{Config: first, CAS: true})
	return err
}

// Import stores the autopilot configuration of a Consul snapshot.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	config := DefaultConfig()
	if err := f.Into(&config); err != nil {
		return err
	}
	if config.LastContactThreshold < 0 || config.ServerStabilizationTime < 0 {
		return fmt.Errorf("%w: a negative duration", consulsnap.ErrDamaged)
	}
	autopilotTable.Insert(tx, &config)
	return nil
}

// Tables lists the tables of this package.
func Tables() []state.AnyTable { return []state.AnyTable{autopilotTable} }
