package ca

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:timezone utc
//msgp:ignore form
//go:generate go tool msgp -o settings_gen.go -tests=false -io=false

// The methods about the authority's settings, for operators who may write.
var (
	SettingsMethod    = rpc.Method[struct{}, *Settings]{Name: "ConnectCA.ConfigurationGet"}
	SetSettingsMethod = rpc.Method[Change, bool]{Name: "ConnectCA.ConfigurationSet"}
)

// Settings are how the authority is configured. They hold no key. There is one row of them, or none where nothing was changed.
type Settings struct {
	LeafTTL, IntermediateTTL, RootTTL time.Duration
	SignRate                          float64           // signatures a second; 0 is the default, and less is no limit
	Signers                           int               // how many signatures are made at once, instead of SignRate; 0 is no limit
	State                             map[string]string `msg:"State,allownil"` // kept for the clients that give it
	Written                           string            // what the operator has written of them, JSON; empty for the defaults
	CreateIndex, ModifyIndex          uint64
}

// SettingsTable is the table of settings.
var SettingsTable = state.NewTable("connect-ca-settings", func(*Settings) string { return state.Key("settings") })

// The bounds of settings, Consul's.
const (
	intermediateTTL = 8760 * time.Hour
	shortestLeaf    = time.Hour
	longestLeaf     = 8760 * time.Hour
	maxRoots        = 16
)

// settings are those in force.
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

// hours writes a duration in whole hours as such.
func hours(d time.Duration) string {
	if d%time.Hour == 0 {
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return d.String()
}

// MarshalJSON writes the settings as clients see them: as the operator has written them, since Terraform compares the two.
func (s *Settings) MarshalJSON() ([]byte, error) {
	var config any = json.RawMessage(s.Written)
	if !json.Valid([]byte(s.Written)) { // nothing has been written, or by a version that did not keep it
		all := map[string]any{"LeafCertTTL": hours(s.LeafTTL), "IntermediateCertTTL": hours(s.IntermediateTTL), "RootCertTTL": hours(s.RootTTL)}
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
	}{"consul", config, s.State, false, s.CreateIndex, s.ModifyIndex})
}

// A Change is what an operator asks for: all settings, of which those that are left out get their defaults. Config is JSON.
type Change struct {
	Provider string
	Config   string
}

// A Reconfigure stores settings, and with a Root makes that the active one.
type Reconfigure struct {
	Settings Settings
	Root     *Root `msg:"Root,allownil"`
	Key      string
}

// Apply answers whether it did. It fails, and has changed nothing, if there is no authority yet.
func (c *Reconfigure) Apply(tx *state.Tx) (any, error) {
	authority := AuthorityTable.Get(tx, state.Key("authority"))
	if authority == nil {
		return nil, errNoAuthority
	}
	s := c.Settings
	s.CreateIndex, s.ModifyIndex = authority.CreateIndex, tx.Index()
	SettingsTable.Insert(tx, &s)
	if c.Root == nil {
		return true, nil
	}
	for _, old := range slices.Collect(RootTable.All(tx)) {
		if old.Active && old.ID != c.Root.ID {
			passive := *old
			passive.Active, passive.ModifyIndex = false, tx.Index()
			RootTable.Insert(tx, &passive)
		}
	}
	root, changed := *c.Root, *authority
	root.CreateIndex, root.ModifyIndex, changed.ModifyIndex, changed.PrivateKey = tx.Index(), tx.Index(), tx.Index(), c.Key
	RootTable.Insert(tx, &root)
	AuthorityTable.Insert(tx, &changed)
	return true, nil
}

var errNoAuthority = rpc.Errorf(rpc.NoLeader, "the CA is not initialized yet: try again later")

// Settings answers SettingsMethod.
func (s *Service) Settings(ctx context.Context, az acl.Authorizer, _ *struct{}) (*Settings, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return nil, err
	}
	if !s.Enabled {
		return nil, ErrDisabled
	}
	if _, err := s.Log.Fresh(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	return settings(s.Log.DB().Read().Unwatched()), nil
}

// SetSettings answers SetSettingsMethod.
func (s *Service) SetSettings(ctx context.Context, az acl.Authorizer, c *Change) (bool, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Write); err != nil {
		return false, err
	}
	if !s.Enabled {
		return false, ErrDisabled
	}
	if c.Provider == "vault" || c.Provider == "aws-pca" {
		return false, rpc.Errorf(rpc.Internal, `could not initialize provider: CA provider %q is not supported: use the built-in provider "consul"`, c.Provider)
	}
	if c.Provider != "consul" {
		return false, rpc.Errorf(rpc.Internal, "could not initialize provider: unknown CA provider %q", c.Provider)
	}
	form, err := readConfig(c.Config)
	if err != nil {
		return false, rpc.Errorf(rpc.Internal, "error configuring provider: %v", err)
	}
	change := &Reconfigure{Settings: form.Settings}
	next, err := s.nextRoot(form)
	if err != nil {
		return false, rpc.Errorf(rpc.Internal, "error configuring provider: %v", err)
	}
	if next != nil {
		change.Root, change.Key = &next.Root, next.Authority.PrivateKey
	}
	_, err = s.Log.Apply(ctx, change)
	return err == nil, err
}

// A form is what an operator has sent.
type form struct {
	Settings
	key, cert string  // PEM
	spec      keySpec // of a key to generate
}

func defaultForm() *form {
	return &form{Settings: Settings{LeafTTL: leafTTL, IntermediateTTL: intermediateTTL, RootTTL: rootTTL}}
}

func readConfig(text string) (*form, error) {
	f := defaultForm()
	fields := map[string]json.RawMessage{}
	if text != "" && text != "null" {
		if err := json.Unmarshal([]byte(text), &fields); err != nil {
			return nil, fmt.Errorf("Config: %w", err)
		}
	}
	for name, value := range fields {
		if string(value) == "null" { // it is as if it were left out
			continue
		}
		var err error
		switch strings.ToLower(strings.ReplaceAll(name, "_", "")) {
		case "leafcertttl":
			f.LeafTTL, err = readTTL(value)
		case "intermediatecertttl":
			f.IntermediateTTL, err = readTTL(value)
		case "rootcertttl":
			f.RootTTL, err = readTTL(value)
		case "csrmaxpersecond":
			if err = json.Unmarshal(unquoted(value), &f.SignRate); f.SignRate == 0 {
				f.SignRate = unlimited
			}
		case "csrmaxconcurrent":
			err = json.Unmarshal(unquoted(value), &f.Signers)
		case "privatekeytype":
			err = json.Unmarshal(value, &f.spec.kind)
		case "privatekeybits":
			err = json.Unmarshal(unquoted(value), &f.spec.bits)
		case "teststate":
			err = json.Unmarshal(value, &f.State)
		case "privatekey":
			delete(fields, name)
			err = json.Unmarshal(value, &f.key)
		case "rootcert":
			delete(fields, name)
			err = json.Unmarshal(value, &f.cert)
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
	case f.LeafTTL < shortestLeaf:
		return nil, fmt.Errorf("leaf cert TTL must be greater or equal than %s", shortestLeaf)
	case f.LeafTTL > longestLeaf:
		return nil, fmt.Errorf("leaf cert TTL must be less than %s", longestLeaf)
	case f.IntermediateTTL < 3*f.LeafTTL:
		return nil, fmt.Errorf("Intermediate Cert TTL must be greater or equal than 3 * LeafCertTTL (>=%s).", 3*f.LeafTTL)
	case f.RootTTL <= f.IntermediateTTL:
		return nil, fmt.Errorf("root cert TTL is set and is not greater than intermediate cert ttl. root cert ttl: %s, intermediate cert ttl: %s", f.RootTTL, f.IntermediateTTL)
	}
	return f, nil
}

// unquoted is a number that may have been written as text.
func unquoted(value json.RawMessage) json.RawMessage { return bytes.Trim(value, `"`) }

// readTTL reads text such as 72h, or a number of nanoseconds.
func readTTL(value json.RawMessage) (time.Duration, error) {
	if !bytes.HasPrefix(value, []byte(`"`)) {
		var n float64
		err := json.Unmarshal(value, &n)
		return time.Duration(n), err
	}
	var text string
	if err := json.Unmarshal(value, &text); err != nil {
		return 0, err
	}
	return time.ParseDuration(text)
}
