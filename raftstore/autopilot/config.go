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

// Config is the autopilot configuration, as stored and as returned by the API.
type Config struct {
	CleanupDeadServers      bool             // remove failed servers once they have been replaced
	LastContactThreshold    catalog.Duration // maximum time without leader contact for a healthy server
	MaxTrailingLogs         uint64           // log entries that a healthy server may be behind the leader
	MinQuorum               uint             // minimum number of voters after dead server cleanup
	ServerStabilizationTime catalog.Duration // how long a server must be healthy before it may vote
	RedundancyZoneTag       string           // key of node metadata
	DisableUpgradeMigration bool
	UpgradeVersionTag       string // key of node metadata
	CreateIndex             uint64
	ModifyIndex             uint64
}

// DefaultConfig returns the initial configuration, which also supplies the fields that an update omits.
func DefaultConfig() Config {
	return Config{CleanupDeadServers: true, LastContactThreshold: catalog.Duration(200 * time.Millisecond),
		MaxTrailingLogs: 250, ServerStabilizationTime: catalog.Duration(10 * time.Second)}
}

// autopilotTable has one row.
var autopilotTable = state.NewTable("autopilot-config", func(*Config) string { return state.Key("config") })

func storedConfig(tx *state.Tx) *Config {
	return autopilotTable.Get(tx, state.Key("config"))
}

// SetConfig replaces the configuration. With CAS, Index must equal its ModifyIndex, or be 0 if none is stored.
type SetConfig struct {
	Config Config
	CAS    bool
	Index  uint64
}

// Apply returns a bool that reports whether the configuration was replaced.
func (s *SetConfig) Apply(tx *state.Tx) (any, error) {
	old := storedConfig(tx)
	var currentIndex uint64
	config := s.Config
	config.CreateIndex, config.ModifyIndex = tx.Index(), tx.Index()
	if old != nil {
		currentIndex, config.CreateIndex = old.ModifyIndex, old.CreateIndex
	}
	if s.CAS && currentIndex != s.Index {
		return false, nil
	}
	autopilotTable.Insert(tx, &config)
	return true, nil
}

// RPC methods for the configuration.
var (
	GetConfigMethod = rpc.Method[state.ReadOptions, Config]{Name: "Operator.AutopilotGetConfiguration", AnyServer: true, Idempotent: true,
		ReadOnly: true, Barrier: rpc.ReadBarrier, Class: rpc.ClassOperator}
	SetConfigMethod = rpc.Method[SetConfig, bool]{Name: "Operator.AutopilotSetConfiguration", Class: rpc.ClassOperator}
)

// GetConfig returns the configuration.
func (s *Service) GetConfig(ctx context.Context, az acl.Authorizer, opts *state.ReadOptions) (Config, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Config{}, err
	}
	config := DefaultConfig()
	_, err := state.Read(ctx, s.Node, *opts, func(tx *state.Tx) error {
		if stored := storedConfig(tx); stored != nil {
			config = *stored
		}
		return nil
	})
	return config, err
}

// SetConfig replaces the configuration and reports whether it did.
func (s *Service) SetConfig(ctx context.Context, az acl.Authorizer, set *SetConfig) (bool, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return false, err
	}
	if set.Config.LastContactThreshold < 0 || set.Config.ServerStabilizationTime < 0 {
		return false, rpc.Errorf(rpc.Invalid, "LastContactThreshold and ServerStabilizationTime must not be negative")
	}
	result, err := s.Node.Apply(ctx, set)
	if err != nil {
		return false, err
	}
	return result.(bool), nil
}

// EnsureConfig stores the initial configuration unless one exists. Only the leader calls it.
func (s *Service) EnsureConfig(ctx context.Context, initial Config) error {
	if storedConfig(s.Node.DB().Read()) != nil {
		return nil
	}
	_, err := s.Node.Apply(ctx, &SetConfig{Config: initial, CAS: true})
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
