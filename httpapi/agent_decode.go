package httpapi

import (
	"bytes"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/decoding"
)

// decodeService decodes the body of /v1/agent/service/register. readOnly has the read-only fields that were sent, by normalized key.
func decodeService(r *http.Request) (d *catalog.ServiceDefinition, readOnly map[string]any, err error) {
	type Alias catalog.ServiceDefinition // without its methods
	var body Alias
	sent, err := decodeDefinition(r, &body, reflect.TypeFor[Alias]())
	if err != nil {
		return nil, nil, err
	}
	readOnly = map[string]any{}
	for key, value := range sent {
		key = normalizeKey(key)
		if name, isAlias := lookupKeyAlias(key, reflect.TypeFor[Alias]()); isAlias && name == "" {
			readOnly[key] = value
		}
	}
	return (*catalog.ServiceDefinition)(&body), readOnly, nil
}

// decodeCheck decodes the body of /v1/agent/check/register.
func decodeCheck(r *http.Request) (*catalog.CheckDefinition, error) {
	type Alias catalog.CheckDefinition // without its methods
	var body Alias
	if _, err := decodeDefinition(r, &body, reflect.TypeFor[Alias]()); err != nil {
		return nil, err
	}
	return (*catalog.CheckDefinition)(&body), nil
}

// decodeDefinition decodes a service or check definition of type t into body. Keys are case-insensitive and may be in snake_case,
// as in configuration files. Read-only keys and those of unsupported features are dropped, and other unknown keys are rejected.
// It also returns the object with the keys that were sent.
func decodeDefinition(r *http.Request, body any, t reflect.Type) (map[string]any, error) {
	var raw json.RawMessage
	if err := decodeWith(newRegistrationDecoder, r, &raw); err != nil {
		return nil, err
	}
	var sent map[string]any
	err := decoding.UnmarshalWith(func(text []byte, into any) (err error) {
		sent, err = unmarshalDefinition(text, into, t)
		return err
	}, raw, body)
	if err != nil {
		return nil, badRequest("Request decode failed: " + err.Error())
	}
	return sent, nil
}

func unmarshalDefinition(text []byte, into any, t reflect.Type) (sent map[string]any, _ error) {
	tree := json.NewDecoder(bytes.NewReader(text))
	tree.UseNumber()
	var value any
	if err := tree.Decode(&value); err != nil {
		return nil, err
	}
	renamed, err := json.Marshal(renameKeys(value, t))
	if err != nil {
		return nil, err
	}
	sent, _ = value.(map[string]any)
	return sent, decoding.Strict(renamed, into)
}

// keyAliases maps lower-case JSON keys to field names, by type. An empty name means that the key is ignored.
var keyAliases = map[reflect.Type]map[string]string{
	reflect.TypeFor[catalog.CheckDefinition]():   {"args": "ScriptArgs", "proxyhttp": "", "proxygrpc": ""},
	reflect.TypeFor[catalog.Upstream]():          {"ingresshosts": ""},
	reflect.TypeFor[catalog.ExposePath]():        {"parsedfromcheck": ""},
	reflect.TypeFor[catalog.ConnectDefinition](): {"proxy": ""},
	// The read-only fields of AgentService, so that a service that was read can be registered again.
	reflect.TypeFor[catalog.ServiceDefinition](): {"service": "", "contenthash": "", "datacenter": "", "peername": "", "createindex": "", "modifyindex": ""},
}

// renameKeys renames the keys of decoded JSON to the field names of type t. It does not change the keys of Go maps.
func renameKeys(value any, t reflect.Type) any {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch v := value.(type) {
	case map[string]any:
		switch t.Kind() {
		case reflect.Struct:
			return renameFields(v, t)
		case reflect.Map:
			for k, item := range v {
				v[k] = renameKeys(item, t.Elem())
			}
		}
	case []any:
		if t.Kind() == reflect.Slice {
			for i, item := range v {
				v[i] = renameKeys(item, t.Elem())
			}
		}
	}
	return value
}

func renameFields(object map[string]any, t reflect.Type) map[string]any {
	renamed := make(map[string]any, len(object))
	for k, item := range object {
		normalized := normalizeKey(k)
		name, isAlias := lookupKeyAlias(normalized, t)
		if _, nested := item.(map[string]any); nested && normalized == "service" { // a definition, not the read-only name
			isAlias = false
		}
		if isAlias && name == "" {
			continue
		}
		if !isAlias {
			name = k
		}
		if f, ok := t.FieldByNameFunc(func(n string) bool { return strings.EqualFold(n, normalized) }); ok {
			name, item = f.Name, renameKeys(item, f.Type)
		}
		renamed[name] = item
	}
	return renamed
}

func normalizeKey(key string) string { return strings.ToLower(strings.ReplaceAll(key, "_", "")) }

// lookupKeyAlias looks key up in keyAliases. Type t may be an Alias type of a definition.
func lookupKeyAlias(key string, t reflect.Type) (name string, ok bool) {
	for aliasedType, names := range keyAliases {
		if t == aliasedType || t.ConvertibleTo(aliasedType) {
			name, ok = names[key]
			return name, ok
		}
	}
	return "", false
}
