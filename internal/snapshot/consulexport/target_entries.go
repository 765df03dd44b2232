package consulexport

import (
	"reflect"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
)

// A decodedEntry is a config entry during a downgrade.
type decodedEntry struct {
	*configentry.Entry
	content configentry.Content
}

// lostProtection lists what relies on a setting, in another entry, that the target lacks. Names are in lower case.
type lostProtection struct {
	services  map[string]string // with an Envoy extension that can reject requests, and their spelling; "*" for all
	providers map[string]bool   // JWT providers whose key server would not be verified
	gateways  map[string]bool   // API gateways with a route that requires a JWT

	normalization configentry.Normalization // of the mesh entry
}

// essentialFields lists, by kind, the fields without which an entry would expose more than it does.
var essentialFields = map[string][]string{
	configentry.IngressGateway:   {"TLS", "SDS", "TLSMinVersion", "CipherSuites"},
	configentry.APIGateway:       {"Default", "Override"},
	configentry.HTTPRoute:        {"JWT"},
	configentry.ExportedServices: {"Peer", "SamenessGroup"},
}

// convertEntries removes the kinds and fields that the target lacks. Intentions stay config entries until they are written.
func (d *downgrade) convertEntries() error {
	var decoded []decodedEntry
	normalization, err := d.lostNormalization()
	if err != nil {
		return err
	}
	lost := lostProtection{map[string]string{}, map[string]bool{}, map[string]bool{}, normalization}
	d.convertProxies(lost)
	for _, entry := range d.entries {
		if entry.Kind == configentry.BoundAPIGateway {
			continue
		}
		if !d.version.HasKind(entry.Kind) && entry.Kind != configentry.ServiceIntentions {
			d.omitted[entry.Kind+" config entries"]++
			continue
		}
		content, err := entry.Content()
		if err != nil {
			return err
		}
		if e := (decodedEntry{entry, content}); e.Kind == configentry.ServiceIntentions || d.convertFields(e, lost) {
			decoded = append(decoded, e)
		}
	}
	d.entries = nil
	for _, e := range d.withIntentionsFor(decoded, lost.services) {
		if !d.convertDependent(e, lost) {
			continue
		}
		entry, err := configentry.NewEntry(e.Kind, e.Name, e.content)
		if err != nil {
			return err
		}
		entry.CreateIndex, entry.ModifyIndex = e.CreateIndex, d.index
		if entry.Text == e.Text {
			entry = e.Entry
		}
		d.entries = append(d.entries, entry)
	}
	return nil
}

// convertFields clears and reports the fields that the target lacks, and adds to lost. It reports whether the entry is exported.
func (d *downgrade) convertFields(e decodedEntry, lost lostProtection) bool {
	cleared := d.clearFields(e.Kind, e.Kind, reflect.ValueOf(e.content))
	slices.Sort(cleared)
	for _, name := range slices.Compact(cleared) {
		switch {
		case slices.Contains(essentialFields[e.Kind], name):
			if route, ok := e.content.(*configentry.HTTPRoutes); ok { // A broader route would take its requests.
				for _, parent := range route.Parents {
					lost.gateways[strings.ToLower(parent.Name)] = true
				}
			}
			d.omitted[e.Kind+" config entries that depend on "+name]++
			return false
		case name == "JWKSCluster":
			lost.providers[strings.ToLower(e.Name)] = true
		case name == "EnvoyExtensions" && canRejectRequests(e.Text):
			service := e.Name
			if e.Kind == configentry.ProxyDefaults {
				service = wildcard
			}
			lost.services[strings.ToLower(service)] = service
		}
		d.omitted[name+" of "+e.Kind]++
	}
	return true
}

// canRejectRequests reports whether text names an Envoy extension that may control access.
func canRejectRequests(text string) bool {
	return slices.ContainsFunc([]string{"builtin/ext-authz", "builtin/lua", "builtin/wasm"}, func(name string) bool { return strings.Contains(text, name) })
}

// convertProxies clears the settings that registered proxies share with proxy-defaults, and adds to lost.
func (d *downgrade) convertProxies(lost lostProtection) {
	for _, service := range d.services {
		proxy := &service.Proxy
		guarded := slices.ContainsFunc(proxy.EnvoyExtensions, func(e catalog.EnvoyExtension) bool { return canRejectRequests(e.Name) })
		for _, name := range d.clearFields(configentry.ProxyDefaults, configentry.ProxyDefaults, reflect.ValueOf(proxy)) {
			d.omitted[name+" of registered proxies"]++
		}
		if name := proxy.DestinationServiceName; guarded && proxy.EnvoyExtensions == nil && name != "" {
			lost.services[strings.ToLower(name)] = name
		}
	}
}

// convertDependent converts the kinds that rely on other entries. It reports whether the entry is exported.
func (d *downgrade) convertDependent(e decodedEntry, lost lostProtection) bool {
	switch content := e.content.(type) {
	case *configentry.Intentions:
		d.convertIntentions(e.Name, content, lost)
		return d.convertFields(e, lost) && (len(content.Sources) > 0 || content.JWT != nil)
	case *configentry.Gateway:
		if lost.gateways[strings.ToLower(e.Name)] {
			d.omitted["api-gateway config entries with a route that requires a JWT"]++
			return false
		}
		content.Listeners = slices.DeleteFunc(content.Listeners, func(l configentry.APIListener) bool {
			drop := slices.ContainsFunc(l.TLS.Certificates, func(r configentry.Reference) bool { return !d.version.HasKind(r.Kind) })
			if drop {
				d.omitted["API gateway listeners whose certificate is left out"]++
			}
			return drop
		})
		return len(content.Listeners) > 0
	}
	return true
}

// clearFields zeroes the fields below v that the target lacks, and returns the names of those that were set.
func (d *downgrade) clearFields(kind, parent string, v reflect.Value) (cleared []string) {
	switch v.Kind() {
	case reflect.Pointer:
		return d.clearFields(kind, parent, v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			cleared = append(cleared, d.clearFields(kind, parent, v.Index(i))...)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			item := reflect.New(v.Type().Elem()).Elem()
			item.Set(v.MapIndex(key))
			cleared = append(cleared, d.clearFields(kind, parent, item)...)
			v.SetMapIndex(key, item)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			switch field, value := v.Type().Field(i), v.Field(i); {
			case !field.IsExported():
			case field.Anonymous:
				cleared = append(cleared, d.clearFields(kind, parent, value)...)
			case d.version.HasField(kind, parent, field.Name):
				cleared = append(cleared, d.clearFields(kind, field.Name, value)...)
			case isSet(value):
				cleared = append(cleared, field.Name)
				value.SetZero()
			}
		}
	}
	return cleared
}
