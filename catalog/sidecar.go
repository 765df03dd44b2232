package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
)

//go:generate go tool msgp -o sidecar_gen.go -tests=false -io=false

// A Sidecar is the SidecarService definition of an instance that was registered directly in the catalog. It has no effect there,
// because only agents create sidecars, but queries return it. The value is the JSON that Consul returns, with every field, or "" if
// there is no definition.
type Sidecar string

// UnmarshalJSON decodes a service definition and expands it to Consul's output format.
func (s *Sidecar) UnmarshalJSON(b []byte) error {
	if string(b) == "null" {
		return nil
	}
	var d ServiceDefinition
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&d); err != nil {
		return err
	}
	// Each check is stored with every field, so "{}" grows to kilobytes of memory. A stored definition already has every
	// field, and therefore always passes.
	if n := d.countChecks(); n > 1024+len(b)/256 {
		return fmt.Errorf("SidecarService has too many checks (%d)", n)
	}
	fields := expandFields(reflect.ValueOf(d)).(map[string]any)
	if d.Kind == "" {
		delete(fields, "Kind")
	}
	if fields["Check"] == nil {
		fields["Check"] = expandFields(reflect.ValueOf(CheckDefinition{}))
	}
	text, err := json.Marshal(fields)
	*s = Sidecar(text)
	return err
}

// countChecks counts the entries of Checks in a definition and its sidecars.
func (d *ServiceDefinition) countChecks() int {
	if d.Connect == nil || d.Connect.SidecarService == nil {
		return len(d.Checks)
	}
	return len(d.Checks) + d.Connect.SidecarService.countChecks()
}

// MarshalJSON returns the stored JSON.
func (s Sidecar) MarshalJSON() ([]byte, error) {
	if s == "" {
		return []byte("null"), nil
	}
	if !json.Valid([]byte(s)) {
		return nil, fmt.Errorf("sidecar service definition is not valid JSON")
	}
	return []byte(s), nil
}

// expandFields converts part of a definition to Consul's output format: every field under its Go name, and durations as numbers.
func expandFields(v reflect.Value) any {
	switch value := v.Interface().(type) {
	case Duration:
		return int64(value)
	case Proxy, Weights, Locality, ServiceAddress:
		return value
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		return expandFields(v.Elem())
	case reflect.Slice:
		if v.IsNil() || v.Type().Elem().Kind() == reflect.String {
			return v.Interface()
		}
		list := make([]any, v.Len())
		for i := range list {
			list[i] = expandFields(v.Index(i))
		}
		return list
	case reflect.Struct:
		fields := map[string]any{}
		for i := range v.NumField() {
			fields[v.Type().Field(i).Name] = expandFields(v.Field(i))
		}
		if d, ok := v.Interface().(CheckDefinition); ok {
			d.adaptFields(fields)
		}
		if d, ok := v.Interface().(ServiceDefinition); ok && len(d.Ports) == 0 {
			delete(fields, "Ports") // Consul 1.21 has no such field
		}
		return fields
	}
	return v.Interface()
}

// adaptFields adjusts an expanded check where Consul's fields differ from those of CheckDefinition.
func (d *CheckDefinition) adaptFields(fields map[string]any) {
	delete(fields, "ID")
	delete(fields, "ServiceID")
	delete(fields, "Token")
	if fields["CheckID"] == "" {
		fields["CheckID"] = d.ID
	}
	fields["H2PingUseTLS"] = d.H2PingUseTLS != nil && *d.H2PingUseTLS
	fields["ProxyGRPC"], fields["ProxyHTTP"] = "", ""
}
