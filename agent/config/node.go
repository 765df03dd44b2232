package config

import (
	"os"
	"strings"

	"lictor/catalog"
)

// Node configures the agent's identity and data directory.
type Node struct {
	Name              string            `config:"node_name" debug:"NodeName"`                                    // node name; defaults to the hostname
	ID                string            `config:"node_id" debug:"NodeID"`                                        // node UUID; by default generated once and persisted in data_dir
	Meta              map[string]string `config:"node_meta" debug:"NodeMeta"`                                    // node metadata in the catalog
	Datacenter        string            `config:"datacenter" debug:"Datacenter"`                                 // datacenter that this agent belongs to
	DataDir           string            `config:"data_dir" debug:"DataDir"`                                      // directory for persistent agent state; required except with -dev
	PIDFile           string            `config:"pid_file" debug:"PidFile"`                                      // PID file path
	Locality          *catalog.Locality `config:"locality" debug:"Locality"`                                     // region and zone that this node runs in
	AutoReload        bool              `config:"auto_reload_config" debug:"AutoReloadConfig"`                   // reload when a configuration file changes
	DisableHostID     bool              `config:"disable_host_node_id" debug:"DisableHostNodeID"`                // do not derive the node ID from the host
	DisableKeyring    bool              `config:"disable_keyring_file" debug:"DisableKeyringFile"`               // do not persist the gossip keyring
	DisableUpdates    bool              `config:"disable_update_check" debug:"DisableUpdateCheck"`               // ignored; there is no update check
	DisableSignature  bool              `config:"disable_anonymous_signature" debug:"DisableAnonymousSignature"` // ignored; there is no update check
	DisableRemoteExec bool              `config:"disable_remote_exec" debug:"DisableRemoteExec"`                 // refuse remote execution
	Experiments       []string          `config:"experiments" debug:"Experiments"`                               // experimental features to turn on
	DevMode           bool              `config:"-" debug:"DevMode"`                                             // set by -dev; nothing is persisted

	FeatureGates FeatureGates `config:"feature_gates"`

	Adopted bool `config:"-"` // data_dir is a Consul server's, and Lictor uses a subdirectory
}

// FeatureGates holds the experimental features of Consul 2.1, none of which Lictor has.
type FeatureGates struct {
	Bootstrap map[string]bool `config:"bootstrap"` // initial state of Consul's feature gates, by name
}

func defaultNode() Node {
	return Node{Datacenter: "dc1", DisableHostID: true, DisableRemoteExec: true}
}

// Limits of node metadata.
const (
	maxMetaPairs = 64
	maxMetaKey   = 128
	maxMetaValue = 512
)

func (n *Node) check(r *report) {
	n.Datacenter = strings.ToLower(n.Datacenter)
	r.matches("datacenter", n.Datacenter, `^[a-z0-9_-]{1,64}$`, "1 to 64 letters, digits, dashes and underscores")
	n.ID = strings.ToLower(n.ID)
	if n.ID != "" {
		r.matches("node_id", n.ID, `^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`, "a UUID such as \"3fa85f64-5717-4562-b3fc-2c963f66afa6\"")
	}
	n.checkName(r)
	n.checkMeta(r)
	if n.DataDir == "" && !n.DevMode {
		o := r.origin("data_dir") // scripts match Consul's text, so no "key:" precedes it
		r.problems = append(r.problems, Problem{File: o.File, Line: o.Line, Text: "data_dir cannot be empty"})
	}
	if info, err := os.Stat(n.DataDir); n.DataDir != "" && err == nil && !info.IsDir() {
		r.reject("data_dir", "is %q, which is not a directory", n.DataDir)
	}
}

func (n *Node) checkName(r *report) {
	switch {
	case strings.TrimSpace(n.Name) == "":
		r.reject("node_name", "must not be empty")
	case len(n.Name) > 63:
		r.warn("node_name %q is longer than 63 characters: the node cannot be found by DNS", n.Name)
	case !onlyOf(n.Name, "-"):
		r.warn("node_name %q contains characters other than letters, digits and dashes: the node cannot be found by DNS", n.Name)
	}
}

func (n *Node) checkMeta(r *report) {
	if len(n.Meta) > maxMetaPairs {
		r.reject("node_meta", "contains %d pairs, but at most %d are allowed", len(n.Meta), maxMetaPairs)
	}
	for key, content := range n.Meta {
		at := "node_meta." + key
		switch {
		case !onlyOf(key, "_-"):
			r.reject(at, "the key %q must contain only letters, digits, dashes and underscores", key)
		case len(key) > maxMetaKey:
			r.reject(at, "the key is longer than %d characters", maxMetaKey)
		case strings.HasPrefix(key, "consul-"):
			r.reject(at, "keys that start with \"consul-\" are reserved")
		case len(content) > maxMetaValue:
			r.reject(at, "the value is longer than %d characters", maxMetaValue)
		}
	}
}
