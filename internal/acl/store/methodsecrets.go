package store

import (
	"encoding/json"
	"fmt"
	"strings"

	"lictor/internal/foundation/textfile"
)

// isSecretKey reports whether a key of an auth method's configuration holds a secret. Verifiers read keys in any letter case.
func isSecretKey(key string) bool {
	return strings.EqualFold(key, "ServiceAccountJWT") || strings.EqualFold(key, "OIDCClientSecret")
}

// hideSecrets returns an auth method's configuration with redactedSecret in place of each secret that is set.
func hideSecrets(config Document) Document {
	var fields map[string]json.RawMessage
	if json.Unmarshal(config, &fields) != nil {
		return nil
	}
	found := false
	for key, value := range fields {
		if isSecretKey(key) {
			found = true
			fields[key] = hideValue(value)
		}
	}
	if !found {
		return config
	}
	hidden, _ := json.Marshal(fields) // the values were just parsed
	return hidden
}

func hideValue(value json.RawMessage) json.RawMessage {
	if text := string(value); text == `""` || text == "null" {
		return value
	}
	return json.RawMessage(`"` + redactedSecret + `"`)
}

// checkConfigText refuses a new configuration that would silently change a secret: one in a legacy encoding, or one that was
// read without acl:write.
func checkConfigText(config Document) error {
	if err := textfile.CheckUTF8(config); err != nil {
		return err
	}
	var fields map[string]any
	_ = json.Unmarshal(config, &fields) // the verifier reports a syntax error
	for key, value := range fields {
		if isSecretKey(key) && value == redactedSecret {
			return fmt.Errorf("%s is %s: read the auth method with acl:write, or set the secret again", key, redactedSecret)
		}
	}
	return nil
}
