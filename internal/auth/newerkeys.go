package auth

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// unsupportedKeys configure features of newer Consul versions. Its Go client sends them even when they are unset.
var unsupportedKeys = []string{"OIDCClientAssertion", "OIDCPostLogoutRedirectURIs", "OIDCLogoutURL"}

// DropUnsetNewerKeys removes the unset keys that Consul added after 1.21 from an auth method's configuration. They must
// not be stored, because servers of Consul 1.21 refuse every login to a method that has them.
func DropUnsetNewerKeys(config []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(config, &fields) != nil {
		return config
	}
	before := len(fields)
	maps.DeleteFunc(fields, func(key string, value json.RawMessage) bool {
		return (isUnsupportedKey(key) || strings.EqualFold(key, "OIDCClientUsePKCE")) && isUnset(value)
	})
	if text, err := json.Marshal(fields); len(fields) < before && err == nil {
		return text
	}
	return config
}

// checkUnsupportedKeys returns an error if a configuration has one of unsupportedKeys.
func checkUnsupportedKeys(config []byte) error {
	var fields map[string]json.RawMessage
	if json.Unmarshal(config, &fields) == nil {
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			if isUnsupportedKey(key) {
				return fmt.Errorf("'%s' is a setting of newer Consul versions that is not supported", key)
			}
		}
	}
	return nil
}

func isUnsupportedKey(key string) bool {
	return slices.ContainsFunc(unsupportedKeys, func(k string) bool { return strings.EqualFold(k, key) })
}

// isUnset reports whether a value is null, or a blank string, list or object.
func isUnset(value json.RawMessage) bool {
	return slices.Contains([]string{"null", `""`, "[]", "{}"}, strings.Join(strings.Fields(string(value)), ""))
}
