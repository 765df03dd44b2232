// Package vault is a client for the parts of Vault's HTTP API that the mesh CA uses: login, token renewal and the PKI secrets engine.
// It needs Vault 1.11 or later. It never deletes or unmounts anything.
package vault

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Config holds the Vault keys of Consul's CA configuration.
type Config struct {
	Address                                               string
	RootPKIPath, IntermediatePKIPath                      string
	RootPKIIssuer                                         string // ID or name of the root in RootPKIPath
	Namespace, RootPKINamespace, IntermediatePKINamespace string
	CAFile, CAPath, CertFile, KeyFile, TLSServerName      string
	TLSSkipVerify                                         bool
	Token                                                 string
	AuthMethod                                            *AuthMethod

	explicitVerify bool // TLSSkipVerify was set to false. This is not stored
}

// RequiresVerification reports whether the configuration names a CA or sets TLSSkipVerify to false.
func (c Config) RequiresVerification() bool {
	return c.CAFile != "" || c.CAPath != "" || c.explicitVerify
}

// An AuthMethod describes a login. MountPath defaults to Type.
type AuthMethod struct {
	Type, MountPath string
	Params          map[string]any
}

// stringFields returns the string settings by their names in the HTTP API.
func (c *Config) stringFields() map[string]*string {
	return map[string]*string{
		"Address": &c.Address, "RootPKIPath": &c.RootPKIPath, "IntermediatePKIPath": &c.IntermediatePKIPath,
		"Namespace": &c.Namespace, "RootPKINamespace": &c.RootPKINamespace, "IntermediatePKINamespace": &c.IntermediatePKINamespace,
		"CAFile": &c.CAFile, "CAPath": &c.CAPath, "CertFile": &c.CertFile, "KeyFile": &c.KeyFile, "TLSServerName": &c.TLSServerName,
		"Token": &c.Token, "RootPKIIssuer": &c.RootPKIIssuer,
	}
}

// fold makes the two spellings of a key equal, such as root_pki_path and RootPKIPath.
func fold(key string) string { return strings.ToLower(strings.ReplaceAll(key, "_", "")) }

// stringField returns the string setting that key names, or nil.
func (c *Config) stringField(key string) *string {
	for name, field := range c.stringFields() {
		if fold(name) == fold(key) {
			return field
		}
	}
	return nil
}

// IsKey reports whether Parse reads key.
func IsKey(key string) bool {
	return new(Config).stringField(key) != nil || fold(key) == "tlsskipverify" || fold(key) == "authmethod"
}

// Parse reads the Vault keys of a CA configuration in either spelling and ignores other keys. It checks only their types.
// Its errors contain no values.
func Parse(raw map[string]any) (Config, error) {
	var c Config
	seen := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(raw)) {
		if !IsKey(key) || raw[key] == nil {
			continue
		}
		if other, ok := seen[fold(key)]; ok {
			return Config{}, configError("%s and %s are the same setting", other, key)
		}
		seen[fold(key)] = key
		var err error
		switch fold(key) {
		case "tlsskipverify":
			c.TLSSkipVerify, err = asBool(raw[key])
			c.explicitVerify = !c.TLSSkipVerify
		case "authmethod":
			c.AuthMethod, err = parseAuthMethod(raw[key])
		default:
			*c.stringField(key), err = asString(raw[key])
		}
		if err != nil {
			return Config{}, configError("%s: %w", key, err)
		}
	}
	return c, nil
}

func configError(format string, args ...any) error {
	return fmt.Errorf("%s configuration: %w", product, fmt.Errorf(format, args...))
}

func parseAuthMethod(value any) (*AuthMethod, error) {
	fields, err := asObject(value)
	if err != nil || len(fields) == 0 {
		return nil, err
	}
	var m AuthMethod
	for key, value := range fields {
		switch fold(key) {
		case "type":
			m.Type, err = asString(value)
		case "mountpath":
			m.MountPath, err = asString(value)
		case "params":
			m.Params, err = parseParams(value)
		default:
			err = errors.New("unknown key: use type, mount_path and params")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	return &m, nil
}

func parseParams(value any) (map[string]any, error) {
	params, err := asObject(value)
	if err != nil || len(params) == 0 {
		return nil, err
	}
	params = maps.Clone(params)
	for key, value := range params {
		if text, ok := value.([]byte); ok {
			params[key] = string(text)
		}
	}
	return params, nil
}

// asString also accepts bytes, which is how strings are decoded from Consul's snapshots.
func asString(value any) (string, error) {
	switch v := value.(type) {
	case nil:
		return "", nil
	case string:
		return v, nil
	case []byte:
		return string(v), nil
	}
	return "", errors.New("must be a string")
}

func asBool(value any) (bool, error) {
	if text, ok := value.([]byte); ok {
		value = string(text)
	}
	b, err := strconv.ParseBool(fmt.Sprint(value))
	if err != nil {
		return false, errors.New("must be true or false")
	}
	return b, nil
}

// asObject also accepts a list of one object, which is how HCL decodes a block.
func asObject(value any) (map[string]any, error) {
	switch v := value.(type) {
	case nil:
		return nil, nil
	case map[string]any:
		return v, nil
	case []map[string]any:
		if len(v) == 1 {
			return v[0], nil
		}
	case []any:
		if len(v) == 1 {
			return asObject(v[0])
		}
	}
	return nil, errors.New("must be one object")
}

// socket returns the path of a unix:// address, or "".
func (c Config) socket() string {
	if path, ok := strings.CutPrefix(c.Address, "unix://"); ok {
		return path
	}
	return ""
}

// Validate checks that the configuration is complete. Only a primary datacenter needs RootPKIPath.
func (c Config) Validate(primary bool) error {
	address, err := url.Parse(c.Address)
	switch {
	case c.Address == "":
		return configError("Address is required")
	case err != nil || (c.socket() == "" && (address.Hostname() == "" || (address.Scheme != "http" && address.Scheme != "https"))):
		return configError("Address must be a URL such as https://vault.example.com:8200 or unix:///run/vault.sock")
	case address.User != nil || strings.ContainsAny(c.Address, "?#"):
		return configError("Address must not contain a user, password, query or fragment")
	case (c.CertFile == "") != (c.KeyFile == ""):
		return configError("CertFile and KeyFile must be set together")
	case c.Token == "" && c.AuthMethod == nil:
		return configError("Token or AuthMethod is required")
	case c.Token != "" && c.AuthMethod != nil:
		return configError("set only one of Token and AuthMethod")
	}
	if err := c.validateMounts(primary); err != nil {
		return err
	}
	if c.AuthMethod != nil {
		return c.AuthMethod.validate()
	}
	return nil
}

func (c Config) validateMounts(primary bool) error {
	if err := validatePath("IntermediatePKIPath", c.IntermediatePKIPath); err != nil {
		return err
	}
	if !primary && c.RootPKIPath == "" {
		return nil
	}
	if err := validatePath("RootPKIPath", c.RootPKIPath); err != nil {
		return err
	}
	if c.root() == c.intermediate() {
		return configError("RootPKIPath and IntermediatePKIPath must differ")
	}
	return nil
}

var pathSegment = regexp.MustCompile(`^[\w@:+=-][\w@:+=.-]*$`)

// validatePath rejects a mount path that would change the meaning of a URL.
func validatePath(name, path string) error {
	if path == "" {
		return configError("%s is required", name)
	}
	for segment := range strings.SplitSeq(strings.Trim(path, "/"), "/") {
		if !pathSegment.MatchString(segment) {
			return configError("%s is not a valid mount path", name)
		}
	}
	return nil
}
