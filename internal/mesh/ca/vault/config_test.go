package vault

import (
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

type object = map[string]any

// raw returns a valid configuration with changes.
func raw(changes object) object {
	config := object{"Address": "https://vault.test", "RootPKIPath": "root", "IntermediatePKIPath": "inter", "Token": "SECRET"}
	maps.Copy(config, changes)
	return config
}

func loginWith(kind string, params object) object {
	return object{"Token": nil, "AuthMethod": object{"Type": kind, "Params": params}}
}

func parse(t *testing.T, raw object) Config {
	t.Helper()
	c, err := Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestParseAcceptsBothSpellings(t *testing.T) {
	file := parse(t, object{
		"address": "https://vault.test", "root_pki_path": []byte("root"), "intermediate_pki_path": "inter", "tls_skip_verify": "true", "leaf_cert_ttl": "1h",
		"auth_method": []map[string]any{{"type": "jwt", "mount_path": "oidc", "params": []any{object{"path": []byte("/jwt")}}}},
	})
	api := parse(t, raw(object{"Token": nil, "TLSSkipVerify": true, "AuthMethod": object{"Type": "jwt", "MountPath": "oidc", "Params": object{"path": "/jwt"}}}))
	if !reflect.DeepEqual(file, api) || api.Validate(true) != nil {
		t.Errorf("got %v and %v: %v", file, api, api.Validate(true))
	}
}

func TestInvalidConfig(t *testing.T) {
	for want, changes := range map[string]object{
		"Address is required":             {"Address": ""},
		"Address must be a URL":           {"Address": "vault.test:8200"},
		"must not contain a user":         {"Address": "https://me:SECRET@vault.test"},
		"are the same setting":            {"token": "SECRET"},
		"Token: must be a string":         {"Token": []string{"SECRET"}},
		"must be true or false":           {"TLSSkipVerify": "SECRET"},
		"RootPKIPath is required":         {"RootPKIPath": ""},
		"RootPKIPath is not a valid":      {"RootPKIPath": "pki/../sys"},
		"IntermediatePKIPath is not a":    {"IntermediatePKIPath": "pki?x"},
		"must differ":                     {"RootPKIPath": "/inter/"},
		"must be set together":            {"CertFile": "cert.pem"},
		"Token or AuthMethod is required": {"Token": ""},
		"only one of":                     {"AuthMethod": object{"Type": "jwt"}},
		`type "aws" is not supported`:     loginWith("aws", nil),
		"role_id or role_id_file_path":    loginWith("approle", object{"secret_id": "SECRET"}),
		"requires the parameter role":     loginWith("kubernetes", nil),
	} {
		c, err := Parse(raw(changes))
		if err == nil {
			err = c.Validate(true)
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("got error %v, want %q without the credential", err, want)
		}
	}
}

func TestCredentialsAreSeparate(t *testing.T) {
	for _, changes := range []object{
		nil,
		loginWith("approle", object{"role_id": "SECRET", "secret_id": "SECRET", "unknown": "SECRET"}),
		loginWith("kubernetes", object{"role": "lictor", "jwt": "SECRET"}),
	} {
		c := parse(t, raw(changes))
		if shown := fmt.Sprint(c, &c, c.Public(), slog.AnyValue(c).Resolve()); strings.Contains(shown, "SECRET") {
			t.Errorf("a credential is shown: %s", shown)
		}
		public := parse(t, c.Public())
		restored, err := public.WithCredentials(c.Credentials())
		if err != nil || !reflect.DeepEqual(restored, c) {
			t.Errorf("%v was not restored: %v", c, err)
		}
		public.IntermediatePKIPath = "other"
		if public.KeepCredentials(c).Credentials() != c.Credentials() {
			t.Errorf("%v lost its credentials when it was written back", c)
		}
		for key, value := range (object{"Address": "https://other.test", "TLSSkipVerify": true, "CAFile": "ca.pem", "TLSServerName": "other", "Namespace": "other"}) {
			changed := c.Public()
			changed[key] = value
			if parse(t, changed).KeepCredentials(c).Credentials() != "" {
				t.Errorf("the credentials survived a change of %s", key)
			}
		}
	}
}

func TestFiles(t *testing.T) {
	for _, test := range []struct {
		changes object
		want    []string
	}{
		{object{"CAFile": "a", "CAPath": "b", "CertFile": "c", "KeyFile": "d"}, []string{"a", "b", "c", "d"}},
		{loginWith("approle", object{"role_id_file_path": "a", "secret_id_file_path": "b"}), []string{"a", "b"}},
		{loginWith("jwt", object{"path": "a"}), []string{"a"}},
		{loginWith("kubernetes", object{"role": "r"}), []string{"/var/run/secrets/kubernetes.io/serviceaccount/token"}},
		{loginWith("kubernetes", object{"role": "r", "jwt": "inline"}), nil},
	} {
		if got := parse(t, raw(test.changes)).Files(); !slices.Equal(got, test.want) {
			t.Errorf("%v reads %v, want %v", test.changes, got, test.want)
		}
	}
}
