// Package token stores the ACL tokens that an agent uses for its own requests.
package token

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"lictor/agent/config"
	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/rpc"
)

// Store holds the agent tokens. A token set through the API overrides the configured one.
type Store struct {
	current atomic.Pointer[map[string]string]
	path    string // file for tokens set through the API; "" disables persistence
	atRest  *atrest.Keyring
	log     *slog.Logger
	legacy  bool // the file has legacyRecovery, which is kept up to date for a rollback

	mu         sync.Mutex        // guards the fields below and writes to current
	fromConfig map[string]string // by token name
	fromAPI    map[string]string // by token name
	enrolled   map[string]string // by token name
}

// Token names in the HTTP API.
const (
	Default     = "default"
	Agent       = "agent"
	Recovery    = "agent_recovery"
	Replication = "replication"
	ConfigFile  = "config_file_service_registration"
	DNS         = "dns"
)

// legacyRecovery is the name of the Recovery token in Consul 1.7.
const legacyRecovery = "agent_master"

// aliases maps current and legacy API names to token names.
var aliases = map[string]string{
	Default: Default, "acl_token": Default,
	Agent: Agent, "acl_agent_token": Agent,
	Recovery: Recovery, legacyRecovery: Recovery, "acl_agent_master_token": Recovery,
	Replication: Replication, "acl_replication_token": Replication,
	ConfigFile: ConfigFile, DNS: DNS,
}

// Open loads the configured tokens and, if persistence is enabled, those stored in dir.
func Open(c *config.Config, dir string, keyring *atrest.Keyring, log *slog.Logger) (*Store, error) {
	s := &Store{atRest: keyring, log: log}
	if dir != "" && c.ACL.Persistence {
		s.path = filepath.Join(dir, "acl-tokens.json")
		if err := s.load(); err != nil {
			return nil, fmt.Errorf("read persisted agent tokens: %w", err)
		}
	}
	if value, ok := s.fromAPI[legacyRecovery]; ok {
		s.legacy = true
		s.fromAPI[Recovery] = cmp.Or(s.fromAPI[Recovery], value)
	}
	s.Configure(&c.ACL.Tokens)
	return s, nil
}

// load reads the token file. A corrupt file, as a power loss can leave it, is ignored until the next Set replaces it. A file
// that is unreadable or needs a missing encryption key is an error, because its tokens can still be recovered.
func (s *Store) load() error {
	text, err := s.atRest.ReadFile(s.path)
	var unreadable *fs.PathError
	var missing *atrest.MissingKey
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case errors.As(err, &unreadable), errors.As(err, &missing):
		return err
	case err == nil && len(text) > 0:
		err = json.Unmarshal(text, &s.fromAPI)
	}
	if err != nil {
		s.fromAPI = nil
		s.log.Warn("ignoring corrupt token file; set the tokens again with lictor acl set-agent-token", "file", s.path, "error", err)
	}
	return nil
}

// Configure sets the configured tokens at startup and on reload. They apply where the API has set no token or an empty one.
// Without persistence, a configured token that has changed also replaces the one from the API, as a restart would.
func (s *Store) Configure(t *config.Tokens) {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.fromConfig
	s.fromConfig = map[string]string{Default: t.Default, Agent: t.Agent, Recovery: t.AgentRecovery,
		Replication: t.Replication, ConfigFile: t.ConfigFile, DNS: t.DNS}
	maps.DeleteFunc(s.fromAPI, func(name, value string) bool {
		rotated := s.fromConfig[name] != "" && s.fromConfig[name] != previous[name]
		return value == "" || rotated && s.path == ""
	})
	for name, value := range s.fromAPI {
		if configured := s.fromConfig[name]; configured != "" && configured != value {
			s.log.Warn("configured token is overridden by one set through the API; change it with lictor acl set-agent-token", "token", name)
		}
	}
	s.publish()
}

// SetEnrolled sets the tokens from enrollment, by name. They apply where neither the configuration nor the API sets one.
func (s *Store) SetEnrolled(tokens map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enrolled = tokens
	s.publish()
}

// IsEnrolled reports whether the named token in use came from enrollment.
func (s *Store) IsEnrolled(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enrolled[name] != "" && s.enrolled[name] == s.Get(name)
}

// publish merges all sources into current. The caller holds s.mu.
func (s *Store) publish() {
	all := map[string]string{}
	for name, value := range s.fromConfig {
		all[name] = value
	}
	for name, value := range s.fromAPI {
		all[name] = value
	}
	for name, value := range s.enrolled {
		all[name] = cmp.Or(all[name], value)
	}
	s.current.Store(&all)
}

// Get returns a token, or "" if it is unset.
func (s *Store) Get(name string) string {
	if all := s.current.Load(); all != nil {
		return (*all)[name]
	}
	return ""
}

// Set stores a token from the API and persists it if persistence is enabled.
func (s *Store) Set(name, value string) error {
	canonical, ok := aliases[name]
	if !ok {
		return rpc.Errorf(rpc.NotFound, "Token %q is unknown", name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fromAPI := map[string]string{canonical: value}
	for other, v := range s.fromAPI {
		if other != canonical {
			fromAPI[other] = v
		}
	}
	if s.legacy {
		fromAPI[legacyRecovery] = fromAPI[Recovery]
	}
	if s.path != "" {
		text, err := json.Marshal(fromAPI)
		if err == nil {
			err = atomicfile.Replace(s.path, s.atRest.Encrypt(s.path, text), 0o600)
		}
		if err != nil {
			return fmt.Errorf("persist agent token: %w", err)
		}
	}
	s.fromAPI = fromAPI
	s.publish()
	return nil
}

// Reencrypt rewrites the token file with the active encryption key.
func (s *Store) Reencrypt() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path == "" {
		return nil
	}
	if err := s.atRest.Reencrypt(s.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// DNS returns the token for DNS queries.
func (s *Store) DNS() string {
	if t := s.Get(DNS); t != "" {
		return t
	}
	return s.Get(Default)
}

// Agent returns the token for the agent's own requests.
func (s *Store) Agent() string {
	if t := s.Get(Agent); t != "" {
		return t
	}
	return s.Get(Default)
}
