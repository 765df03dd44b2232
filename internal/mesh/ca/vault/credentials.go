package vault

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
)

// hidden replaces a credential in text that is shown.
const hidden = "hidden"

// publicParams are the login parameters that may be shown. Every other parameter is treated as a credential.
var publicParams = []string{"role", "path", "token_path", "role_id_file_path", "secret_id_file_path", "remove_secret_id_file_after_reading"}

// params returns either the parameters that may be shown or the others.
func (m *AuthMethod) params(public bool) map[string]any {
	selected := map[string]any{}
	for key, value := range m.Params {
		if slices.Contains(publicParams, key) == public {
			selected[key] = value
		}
	}
	return selected
}

// Public returns the settings that may be shown, spelled as in the HTTP API.
func (c Config) Public() map[string]any {
	c.Token = ""
	public := map[string]any{}
	for name, field := range c.stringFields() {
		if *field != "" {
			public[name] = *field
		}
	}
	if c.TLSSkipVerify {
		public["TLSSkipVerify"] = true
	}
	if m := c.AuthMethod; m != nil {
		method := map[string]any{"Type": m.Type, "Params": m.params(true)}
		if m.MountPath != "" {
			method["MountPath"] = m.MountPath
		}
		public["AuthMethod"] = method
	}
	return public
}

// String returns the settings that may be shown.
func (c Config) String() string { return fmt.Sprint(c.Public()) }

// LogValue keeps credentials out of logs.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }

// credentials is stored in Raft as JSON.
type credentials struct {
	Token  string         `json:"Token,omitempty"`
	Params map[string]any `json:"Params,omitempty"`
}

func (c Config) credentials() credentials {
	secret := credentials{Token: c.Token}
	if c.AuthMethod != nil {
		secret.Params = c.AuthMethod.params(false)
	}
	return secret
}

func (c Config) with(secret credentials) Config {
	c.Token = secret.Token
	if c.AuthMethod != nil && len(secret.Params) > 0 {
		method := *c.AuthMethod
		method.Params = method.params(true)
		maps.Copy(method.Params, secret.Params)
		c.AuthMethod = &method
	}
	return c
}

// Credentials encodes the settings that Public omits. It returns "" if there are none, or if they cannot be encoded.
func (c Config) Credentials() string {
	encoded, err := json.Marshal(c.credentials())
	if err != nil || string(encoded) == "{}" {
		return ""
	}
	return string(encoded)
}

// WithCredentials returns c with the result of Credentials added.
func (c Config) WithCredentials(encoded string) (Config, error) {
	if encoded == "" {
		return c, nil
	}
	var secret credentials
	if json.Unmarshal([]byte(encoded), &secret) != nil { // the decoder's error could quote a credential
		return Config{}, configError("the stored credentials are malformed")
	}
	return c.with(secret), nil
}

// KeepCredentials returns c with the credentials of old, if c has none and differs from old only in its PKI mounts.
// An operator can therefore write back the configuration that was shown, but cannot send the credentials to another server.
func (c Config) KeepCredentials(old Config) Config {
	if c.Credentials() != "" || !reflect.DeepEqual(c.loginSettings(), old.loginSettings()) {
		return c
	}
	return c.with(old.credentials())
}

func (c Config) loginSettings() map[string]any {
	c.RootPKIPath, c.IntermediatePKIPath, c.RootPKINamespace, c.IntermediatePKINamespace, c.RootPKIIssuer = "", "", "", "", ""
	return c.Public()
}

// Files returns the files that a client reads, and CAPath, a directory whose files it reads.
func (c Config) Files() []string {
	files := []string{c.CAFile, c.CAPath, c.CertFile, c.KeyFile}
	if m := c.AuthMethod; m != nil {
		for _, field := range loginFields[m.Type] {
			files = append(files, m.file(field))
		}
	}
	return slices.DeleteFunc(files, func(file string) bool { return file == "" })
}
