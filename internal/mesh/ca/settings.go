package ca

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/decoding"
	"lictor/internal/foundation/duration"
	"lictor/internal/mesh/ca/vault"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//msgp:ignore providerConfig
//go:generate go tool msgp -o settings_gen.go -tests=false -io=false

// The RPC methods for the CA configuration. Both require operator:write.
var (
	SettingsMethod    = rpc.Method[struct{}, *Settings]{Name: "ConnectCA.ConfigurationGet", ReadOnly: true}
	SetSettingsMethod = rpc.Method[Change, bool]{Name: "ConnectCA.ConfigurationSet"}
)

// Settings are the CA configuration, without keys and credentials. Their table has one row, or none while the defaults apply.
type Settings struct {
	LeafTTL, IntermediateTTL, RootTTL time.Duration
	SignRate                          float64           // signatures per second; 0 is the default, negative is unlimited
	Signers                           int               // concurrent signatures; if positive, it replaces SignRate
	State                             map[string]string `msg:"State,allownil"` // stored only to be returned to clients
	Written                           string            // the Config as the operator wrote it, in JSON; empty for the defaults
	Provider                          string            `msg:"Provider,omitempty"` // VaultProvider, or empty for the built-in one
	CreateIndex, ModifyIndex          uint64
}

// SettingsTable stores the CA configuration.
var SettingsTable = state.NewTable("connect-ca-settings", func(*Settings) string { return state.Key("settings") })

// Defaults and limits of the CA configuration.
const (
	intermediateTTL = 8760 * time.Hour
	minLeafTTL      = time.Hour
	maxLeafTTL      = 8760 * time.Hour
	maxRoots        = 16
)

// settings returns the stored configuration, or the defaults.
func settings(tx *state.Tx) *Settings {
	if s := SettingsTable.Get(tx, state.Key("settings")); s != nil {
		return s
	}
	s := &Settings{LeafTTL: leafTTL, IntermediateTTL: intermediateTTL, RootTTL: rootTTL}
	if a := AuthorityTable.Get(tx, state.Key("authority")); a != nil {
		s.CreateIndex, s.ModifyIndex = a.CreateIndex, a.ModifyIndex
	}
	return s
}

// formatHours formats whole hours as "72h" rather than "72h0m0s".
func formatHours(d time.Duration) string {
	if d%time.Hour == 0 {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}

// MarshalJSON returns the HTTP API's representation. Config is returned as it was written, because Terraform compares the two.
func (s *Settings) MarshalJSON() ([]byte, error) {
	var config any = json.RawMessage(s.Written)
	if !json.Valid([]byte(s.Written)) { // the defaults, or stored by a release without Written
		all := map[string]any{"LeafCertTTL": formatHours(s.LeafTTL), "IntermediateCertTTL": formatHours(s.IntermediateTTL), "RootCertTTL": formatHours(s.RootTTL)}
		if s.SignRate != 0 {
			all["CSRMaxPerSecond"] = max(s.SignRate, 0)
		}
		if s.Signers != 0 {
			all["CSRMaxConcurrent"] = s.Signers
		}
		config = all
	}
	return json.Marshal(struct {
		Provider                 string
		Config                   any
		State                    map[string]string
		ForceWithoutCrossSigning bool
		CreateIndex, ModifyIndex uint64
	}{s.ProviderName(), config, s.State, false, s.CreateIndex, s.ModifyIndex})
}

// A Change replaces the whole CA configuration; omitted settings revert to their defaults. Config is JSON.
type Change struct {
	Provider string
	Config   string
	// ForceWithoutCrossSigning applies if this change rotates the root. It is not stored.
	ForceWithoutCrossSigning bool `msg:"ForceWithoutCrossSigning,omitempty"`
}

// A Reconfigure stores settings and, if Root is set, rotates to that root.
type Reconfigure struct {
	Settings Settings
	Root     *Root `msg:"Root,allownil"`
	Key      string
}

// Apply returns true. It fails without a change if the CA is not initialized, or if Vault has become its provider.
func (c *Reconfigure) Apply(tx *state.Tx) (any, error) {
	authority := AuthorityTable.Get(tx, state.Key("authority"))
	if authority == nil {
		return nil, errNotInitialized
	}
	if authority.Provider == VaultProvider {
		return nil, errConcurrent
	}
	s := c.Settings
	s.CreateIndex, s.ModifyIndex = authority.CreateIndex, tx.Index()
	SettingsTable.Insert(tx, &s)
	if c.Root == nil {
		return true, nil
	}
	for _, old := range slices.Collect(RootTable.All(tx)) {
		if old.Active && old.ID != c.Root.ID {
			retired := *old
			retired.Active, retired.ModifyIndex = false, tx.Index()
			RootTable.Insert(tx, &retired)
		}
	}
	root, changed := *c.Root, *authority
	root.CreateIndex, root.ModifyIndex, changed.ModifyIndex, changed.PrivateKey = tx.Index(), tx.Index(), tx.Index(), c.Key
	RootTable.Insert(tx, &root)
	AuthorityTable.Insert(tx, &changed)
	return true, nil
}

var (
	errNotInitialized = rpc.Errorf(rpc.NoLeader, "the CA is not initialized yet: try again later")
	errConcurrent     = rpc.Errorf(rpc.Internal, "the CA changed concurrently: try again")
)

// Settings serves SettingsMethod.
func (s *Service) Settings(ctx context.Context, az acl.Authorizer, _ *struct{}) (*Settings, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return nil, err
	}
	if !s.Enabled {
		return nil, ErrDisabled
	}
	if _, err := s.Log.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	tx := s.Log.DB().ReadUnwatched()
	if err := s.notStarted(tx); err != nil {
		return nil, err
	}
	return settings(tx), nil
}

// SetSettings serves SetSettingsMethod.
func (s *Service) SetSettings(ctx context.Context, az acl.Authorizer, c *Change) (bool, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return false, err
	}
	if !s.Enabled {
		return false, ErrDisabled
	}
	if err := checkProvider(c.Provider); err != nil {
		return false, rpc.Errorf(rpc.Internal, "could not initialize provider: %v", err)
	}
	config, err := parseProviderConfig(c.Provider, c.Config)
	if err != nil {
		return false, configError(err)
	}
	current, err := s.state()
	if err != nil {
		return false, err
	}
	if current.root == nil || current.config.vault != nil || config.vault != nil {
		s.retryLogin(current.config, config)
		err = s.changeProvider(ctx, current, config, c.ForceWithoutCrossSigning)
		return err == nil, configError(err)
	}
	change := &Reconfigure{Settings: config.Settings}
	next, err := s.nextRoot(config, !c.ForceWithoutCrossSigning)
	if err != nil {
		return false, rpc.Errorf(rpc.Internal, "error configuring provider: %v", err)
	}
	if next != nil {
		change.Root, change.Key = &next.Root, next.Authority.PrivateKey
		if err := s.checkChange(ctx, current, &transition{config: config, configures: true}, change.Root, change.Key); err != nil {
			return false, configError(err)
		}
	}
	_, err = s.Log.Apply(ctx, change)
	return err == nil, err
}

// configError describes a failed change of the configuration. It keeps the error's code, which says whether to retry.
func configError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("error configuring provider: %w", err)
}

// A providerConfig is a parsed Config.
type providerConfig struct {
	Settings
	key, cert string  // PEM
	spec      keySpec // of a key to generate

	vault       *vault.Config // nil for the built-in provider
	credentials string        // of vault, as stored in Authority
}

func defaultConfig() *providerConfig {
	return &providerConfig{Settings: Settings{LeafTTL: leafTTL, IntermediateTTL: intermediateTTL, RootTTL: rootTTL}}
}

func parseConfig(text string) (*providerConfig, error) {
	f := defaultConfig()
	fields := map[string]json.RawMessage{}
	if text != "" && text != "null" {
		if err := decoding.Unmarshal([]byte(text), &fields); err != nil {
			return nil, fmt.Errorf("Config: %w", err)
		}
	}
	for name, value := range fields {
		if string(value) == "null" { // same as omitted
			continue
		}
		var err error
		switch strings.ToLower(strings.ReplaceAll(name, "_", "")) {
		case "leafcertttl":
			f.LeafTTL, err = parseTTL(value)
		case "intermediatecertttl":
			f.IntermediateTTL, err = parseTTL(value)
		case "rootcertttl":
			f.RootTTL, err = parseTTL(value)
		case "csrmaxpersecond":
			if err = parseNumber(value, &f.SignRate); f.SignRate == 0 {
				f.SignRate = unlimited
			}
		case "csrmaxconcurrent":
			err = parseNumber(value, &f.Signers)
		case "privatekeytype":
			err = decoding.Unmarshal(value, &f.spec.kind)
		case "privatekeybits":
			err = parseNumber(value, &f.spec.bits)
		case "teststate":
			err = decoding.Unmarshal(value, &f.State)
		case "token", "authmethod": // Vault's credentials
			delete(fields, name)
		case "privatekey":
			delete(fields, name)
			err = decoding.Unmarshal(value, &f.key)
		case "rootcert":
			delete(fields, name)
			err = decoding.Unmarshal(value, &f.cert)
		}
		if err != nil {
			return nil, fmt.Errorf("Config.%s: %w", name, err)
		}
	}
	if len(fields) > 0 {
		written, err := json.Marshal(fields)
		if err != nil {
			return nil, fmt.Errorf("Config: %w", err)
		}
		f.Written = string(written)
	}
	switch {
	case f.spec.kind != "" && f.spec.kind != "ec" && f.spec.kind != "rsa":
		return nil, fmt.Errorf("private key type must be either 'ec' or 'rsa'")
	case f.spec.kind == "rsa" && f.spec.bits != 0 && f.spec.bits != 2048 && f.spec.bits != 4096:
		return nil, fmt.Errorf("RSA key length must be 2048 or 4096 bits")
	case f.spec.kind != "rsa" && !slices.Contains([]int{0, 224, 256, 384, 521}, f.spec.bits):
		return nil, fmt.Errorf("EC key length must be one of (224, 256, 384, 521) bits")
	case f.SignRate < 0 && f.SignRate != unlimited:
		return nil, fmt.Errorf("Config.CSRMaxPerSecond must not be negative")
	case f.Signers < 0:
		return nil, fmt.Errorf("Config.CSRMaxConcurrent must not be negative")
	case f.LeafTTL < minLeafTTL:
		return nil, fmt.Errorf("leaf cert TTL must be greater or equal than %s", minLeafTTL)
	case f.LeafTTL > maxLeafTTL:
		return nil, fmt.Errorf("leaf cert TTL must be less than %s", maxLeafTTL)
	case f.IntermediateTTL < 3*f.LeafTTL:
		return nil, fmt.Errorf("Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL (>=%s).", 3*f.LeafTTL)
	case f.RootTTL <= f.IntermediateTTL:
		return nil, fmt.Errorf("root cert TTL is set and is not greater than intermediate cert ttl. root cert ttl: %s, intermediate cert ttl: %s", f.RootTTL, f.IntermediateTTL)
	}
	return f, nil
}

// parseNumber parses a number, which may be written as a string.
func parseNumber[T any](value json.RawMessage, into *T) error {
	text := bytes.Trim(value, `"`)
	if json.Unmarshal(text, into) != nil {
		return decoding.Mismatch[T](string(text))
	}
	return nil
}

// parseTTL parses a duration string such as "72h", or a number of nanoseconds.
func parseTTL(value json.RawMessage) (time.Duration, error) {
	if !bytes.HasPrefix(value, []byte(`"`)) {
		var n float64
		if json.Unmarshal(value, &n) != nil {
			return 0, errors.New("expected " + decoding.Duration)
		}
		return time.Duration(n), nil
	}
	var text string
	if err := json.Unmarshal(value, &text); err != nil {
		return 0, err
	}
	return duration.Parse(text)
}
