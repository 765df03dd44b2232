package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"lictor/agent/config"
	"lictor/internal/foundation/hclparse"
	"lictor/internal/foundation/textfile"
)

// settingsFile sorts after the package's 0-defaults.hcl and before the operator's files.
const settingsFile = "0-enrollment.hcl"

// settings are the content of settingsFile. Zero values are unset.
type settings struct {
	Server     *bool             `hcl:"server" json:"server,omitempty"`
	Node       string            `hcl:"node_name" json:"node_name,omitempty"`
	Datacenter string            `hcl:"datacenter" json:"datacenter,omitempty"`
	Domain     string            `hcl:"domain" json:"domain,omitempty"`
	DataDir    string            `hcl:"data_dir" json:"data_dir,omitempty"`
	Bind       string            `hcl:"bind_addr" json:"bind_addr,omitempty"`
	ACL        map[string]string `hcl:"acl" json:"acl,omitempty"` // the values that auto_config used to supply
	Enrollment struct {
		Enabled bool     `hcl:"enabled" json:"enabled"`
		InPlace bool     `hcl:"in_place" json:"in_place,omitempty"`
		Servers []string `hcl:"server_addresses" json:"server_addresses,omitempty"`
	} `hcl:"enrollment" json:"enrollment"`
}

// readSettings returns the zero value if the file does not exist.
func readSettings(path string) (s settings, err error) {
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	if err := hclparse.Decode(&s, string(text)); err != nil {
		return s, fmt.Errorf("parse %s: %w", path, err)
	}
	return s, nil
}

// over fills the unset values from earlier settings.
func (s settings) over(earlier settings) settings {
	s.Server, s.Node = cmp.Or(s.Server, earlier.Server), cmp.Or(s.Node, earlier.Node)
	s.Datacenter, s.Domain = cmp.Or(s.Datacenter, earlier.Datacenter), cmp.Or(s.Domain, earlier.Domain)
	s.DataDir, s.Bind = cmp.Or(s.DataDir, earlier.DataDir), cmp.Or(s.Bind, earlier.Bind)
	if len(s.Enrollment.Servers) == 0 {
		s.Enrollment.Servers = earlier.Enrollment.Servers
	}
	s.Enrollment.InPlace = s.Enrollment.InPlace || earlier.Enrollment.InPlace
	if s.ACL == nil {
		s.ACL = earlier.ACL
	}
	return s
}

// loadWith loads a configuration directory as if its settingsFile had these settings.
func (h *host) loadWith(s settings, dir string) (*config.Loaded, error) {
	o, err := h.agentOptions(dir)
	if err != nil {
		return nil, fmt.Errorf("-agent-flags: %w", err)
	}
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	o.Inline = &config.InlineFile{Name: "this command", Path: filepath.Join(dir, settingsFile), JSON: string(text)}
	o.DataDir = defaultDataDir
	return config.Load(o)
}

// agentOptions returns the agent's sources of configuration, with dir in place of its configuration directory.
func (h *host) agentOptions(dir string) (o config.Options, err error) {
	flags, err := config.ParseFlags(strings.Fields(h.agentFlags))
	if err == nil {
		o, err = config.FromFlags(flags)
	}
	if err != nil {
		return o, err
	}
	if len(o.Paths) == 0 {
		o.Paths = []string{h.configDir}
	}
	i := slices.IndexFunc(o.Paths, func(path string) bool { return filepath.Clean(path) == filepath.Clean(h.configDir) })
	if i < 0 || o.Format == "json" {
		return o, fmt.Errorf("the agent would not load %s: it needs -config-dir=%s, and no -config-format=json", settingsFile, h.configDir)
	}
	o.Paths[i] = filepath.Clean(dir)
	return o, nil
}

// An attribute is a top-level key with its value in HCL.
type attribute struct{ key, value string }

const unset = `""`

func (s settings) attributes() []attribute {
	server := unset
	if s.Server != nil {
		server = strconv.FormatBool(*s.Server)
	}
	q := strconv.Quote
	return []attribute{
		{"server", server}, {"node_name", q(s.Node)}, {"datacenter", q(s.Datacenter)}, {"domain", q(s.Domain)},
		{"data_dir", q(s.DataDir)}, {"bind_addr", q(s.Bind)},
	}
}

// checkEffective fails if one of the operator's files overrides a setting with another value.
func (s settings) checkEffective(loaded *config.Loaded) error {
	c, id := loaded.Config, loaded.Config.Identity()
	if !c.Enrollment.Enabled {
		return fmt.Errorf("%s sets enrollment.enabled to false", loaded.Origins["enrollment.enabled"].File)
	}
	effective := settings{Server: &id.Server, Node: id.Node, Datacenter: id.Datacenter, Domain: id.Domain, DataDir: c.Node.DataDir, Bind: c.Network.Bind}
	for i, got := range effective.attributes() {
		if want := s.attributes()[i].value; want != unset && want != got.value {
			return fmt.Errorf("%s must be %s, but %s sets it to %s", got.key, want, loaded.Origins[got.key].File, got.value)
		}
	}
	return nil
}

func (s settings) hcl() []byte {
	text := []byte("# Written by lictor cluster create or join, which overwrite changes. Put your own settings in another file, which takes precedence.\n")
	for _, a := range s.attributes() {
		if a.value != unset {
			text = fmt.Appendf(text, "%-10s = %s\n", a.key, a.value)
		}
	}
	var servers []string
	for _, address := range s.Enrollment.Servers {
		servers = append(servers, strconv.Quote(address))
	}
	if len(s.ACL) > 0 {
		text = append(text, "\nacl {\n"...)
		for _, key := range slices.Sorted(maps.Keys(s.ACL)) {
			text = fmt.Appendf(text, "  %-14s = %q\n", key, s.ACL[key])
		}
		text = append(text, "}\n"...)
	}
	text = fmt.Appendf(text, "\nenrollment {\n  enabled          = true\n  server_addresses = [%s]\n", strings.Join(servers, ", "))
	if s.Enrollment.InPlace {
		text = append(text, "\n  # Ignores "+replacedSettings+".\n  in_place = true\n"...)
	}
	return append(text, "}\n"...)
}
