// Package token stores the ACL tokens that an agent uses for its own requests.
package token

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"lictor/agent/config"
	"lictor/agent/local"
	"lictor/internal/atrest"
	"lictor/internal/rpc"
	"lictor/internal/sys/atomicfile"
)

// Store are the tokens that the agent itself acts with: those of the configuration, and over them what has been set
// over the API.
type Store struct {
	current atomic.Pointer[map[string]string]
	path    string // file in which those that are set over the API are kept; "" keeps none
	atRest  *atrest.Ring
	log     *slog.Logger

	mu         sync.Mutex        // guards what follows, and replacing current
	fromConfig map[string]string // of the configuration
	fromAPI    map[string]string // set over the API
}

// The tokens, by the names that the API has for them.
const (
	Default     = "default"
	Agent       = "agent"
	Recovery    = "agent_recovery"
	Replication = "replication"
	ConfigFile  = "config_file_service_registration"
	DNS         = "dns"
)

// aliases are the names by which the API takes tokens, with older ones.
var aliases = map[string]string{
	Default: Default, "acl_token": Default,
	Agent: Agent, "acl_agent_token": Agent,
	Recovery: Recovery, "agent_master": Recovery, "acl_agent_master_token": Recovery,
	Replication: Replication, "acl_replication_token": Replication,
	ConfigFile: ConfigFile, DNS: DNS,
}

// Open loads the configured tokens and, if persistence is enabled, those stored in dir.
func Open(c *config.Config, dir string, keyring *atrest.Ring, log *slog.Logger) (*Store, error) {
	s := &Store{atRest: keyring, log: log}
	if dir != "" && c.ACL.Persistence {
		s.path = filepath.Join(dir, "acl-tokens.json")
		text, err := s.atRest.ReadFile(s.path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, fmt.Errorf("read the tokens that were set over the API: %w", err)
		}
		if len(text) > 0 {
			if err := json.Unmarshal(text, &s.fromAPI); err != nil {
				return nil, fmt.Errorf("%s does not hold tokens: %w; remove it, and set them again", s.path, err)
			}
		}
	}
	s.Configure(&c.ACL.Tokens)
	return s, nil
}

// Configure takes what the configuration says, at the start and at each reload. It holds for tokens that were not set over the
// API, or were taken back there by an empty one.
func (s *Store) Configure(t *config.Tokens) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fromConfig = map[string]string{Default: t.Default, Agent: t.Agent, Recovery: t.AgentRecovery,
		Replication: t.Replication, ConfigFile: t.ConfigFile, DNS: t.DNS}
	maps.DeleteFunc(s.fromAPI, func(_, value string) bool { return value == "" })
	for name, value := range s.fromAPI {
		if configured := s.fromConfig[name]; configured != "" && configured != value {
			s.log.Warn("a token of the configuration is not used, as another one was set over the API: lictor acl set-agent-token replaces that", "token", name)
		}
	}
	s.publish()
}

// publish makes what is to be used of both. The caller holds s.mu.
func (s *Store) publish() {
	all := map[string]string{}
	for name, value := range s.fromConfig {
		all[name] = value
	}
	for name, value := range s.fromAPI {
		all[name] = value
	}
	s.current.Store(&all)
}

// Get is one of the tokens; "" if there is none.
func (s *Store) Get(name string) string {
	if all := s.current.Load(); all != nil {
		return (*all)[name]
	}
	return ""
}

// Set takes a token that comes over the API, and keeps it if the configuration says so.
func (s *Store) Set(name, value string) error {
	known, ok := aliases[name]
	if !ok {
		return rpc.Errorf(rpc.NotFound, "Token %q is unknown", name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	posted := map[string]string{known: value}
	for other, v := range s.fromAPI {
		if other != known {
			posted[other] = v
		}
	}
	if s.path != "" {
		text, err := json.Marshal(posted)
		if err == nil {
			err = atomicfile.Replace(s.path, s.atRest.Seal(s.path, text), 0o600)
		}
		if err != nil {
			return fmt.Errorf("keep the token: %w", err)
		}
	}
	s.fromAPI = posted
	s.publish()
	return nil
}

// Reencrypt brings the file under the key that writes now.
func (s *Store) Reencrypt() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.path == "" {
		return nil
	}
	if err := s.atRest.Reseal(s.path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// DNS is the token of DNS questions.
func (s *Store) DNS() string {
	if t := s.Get(DNS); t != "" {
		return t
	}
	return s.Get(Default)
}

// Local are the tokens that registrations are written with.
func (s *Store) Local() local.Tokens {
	return local.Tokens{Agent: s.Get(Agent), Default: s.Get(Default), ConfigFile: s.Get(ConfigFile)}
}

// Agent is the token of this agent's own requests.
func (s *Store) Agent() string {
	if t := s.Get(Agent); t != "" {
		return t
	}
	return s.Get(Default)
}
