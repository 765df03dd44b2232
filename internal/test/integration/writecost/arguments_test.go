package writecost

import (
	"reflect"
	"slices"

	"lictor/catalog"
	"lictor/catalog/summary"
)

const absentID = "99999999-9999-4999-8999-999999999999"

// subjects returns the values to try for a string argument: those of the fixture, one that does not exist and, where it selects everything,
// the empty string. It returns nil for an unknown field.
func (d *datacenter) subjects(field string) []string {
	switch field {
	case "Service", "Name", "ServiceName", "Destination":
		return []string{"web", "ghost", ""}
	case "Source":
		return []string{"front", "ghost"}
	case "Names", "Upstreams":
		return []string{string(catalog.ListOf("web")), string(catalog.ListOf("ghost"))}
	case "Node":
		return []string{"node-0", "ghost", ""}
	case "Gateway":
		return []string{"gateway", "ghost"}
	case "Address":
		return []string{"10.1.0.0", "10.9.9.9"}
	case "State":
		return []string{"any", "warning"}
	case "Key":
		return []string{"web/0", "ghost"}
	case "Prefix":
		return []string{"web/", "ghost/"}
	case "Kind":
		return []string{"", "service-defaults"}
	case "ID", "AccessorID":
		return append([]string{"", absentID}, d.ids...)
	case "Filter", "Near", "Tags", "NodeMeta", "Peer", "Segment", "Datacenter":
		return []string{""}
	}
	return nil
}

// arguments returns values of a query's argument type: each combination of subjects, and the first two with each flag or unknown field set.
// The server refuses some of them.
func (d *datacenter) arguments(typ reflect.Type) []reflect.Value {
	all := []reflect.Value{reflect.New(typ).Elem()}
	if typ.Kind() == reflect.String { // a service or a peer
		for _, name := range []string{"web", "ghost", "far"} {
			all = append(all, reflect.New(typ).Elem())
			all[len(all)-1].SetString(name)
		}
	}
	if typ.Kind() != reflect.Struct {
		return all
	}
	fields := fieldsOf(typ)
	for _, f := range fields {
		if values := d.subjects(f.Name); values != nil && f.Type.Kind() == reflect.String {
			var combined []reflect.Value
			for _, args := range all {
				for _, value := range values {
					combined = append(combined, with(args, f, value))
				}
			}
			all = combined
		}
	}
	for _, args := range all[:min(2, len(all))] {
		for _, f := range fields {
			switch {
			case f.Type.Kind() == reflect.Bool:
				all = append(all, with(args, f, true))
			case f.Type.Kind() == reflect.String && d.subjects(f.Name) == nil:
				all = append(all, with(args, f, "web"))
			}
		}
	}
	return all
}

// variants returns further values for a field, with which a query takes other paths. The server refuses some of them.
func (d *datacenter) variants(f reflect.StructField) []any {
	switch zero := reflect.Zero(f.Type); {
	case zero.CanInt() || zero.CanUint():
		return []any{1}
	case zero.Kind() == reflect.Bool:
		return []any{true}
	}
	switch f.Name {
	case "Name":
		return []any{"nearest", "by-address", "expiring", "imported", "far"}
	case "Node":
		return []any{clientName, "far-0", nodeID}
	case "Near":
		return []any{"node-1", "node-0"}
	case "Peer":
		return []any{"far"}
	case "Tags":
		return []any{catalog.ListOf("v1")}
	case "NodeMeta":
		return []any{catalog.PairsOf(map[string]string{"rack": "1"})}
	case "Filter":
		return []any{`Node != "node-1"`, `Port != 81`, `ServicePort != 81`, `Service.Port != 81`, `Name != "web"`, `SourceName != "ghost"`, `Service != "ghost"`}
	case "IP":
		return []any{"10.1.0.1"}
	case "Agent":
		return []any{"node-1"}
	case "Datacenter":
		return []any{"dc2"}
	case "Segment":
		return []any{"alpha"}
	case "Policy", "Role":
		return []any{d.ids[2], d.ids[3]}
	case "Kind":
		return []any{"connect-proxy", "ingress-gateway", "service-resolver"}
	case "AuthMethod":
		return []any{"web"}
	case "List":
		return []any{"instances", "proxies", "tags", "upstreams"}
	case "Page":
		return []any{summary.PageRequest{Limit: 1}}
	case "Sort":
		return []any{"-node"}
	case "Status":
		return []any{"passing"}
	case "Type":
		return []any{catalog.Transition}
	case "On":
		return []any{catalog.ListOf("node-0")}
	}
	return nil
}

// variedArguments is arguments, and also each variant of each field, set in the first arguments that the server accepts, or else alone.
func (d *datacenter) variedArguments(typ reflect.Type, accepts func(reflect.Value) bool) []reflect.Value {
	all := d.arguments(typ)
	if typ.Kind() == reflect.String {
		node := reflect.New(typ).Elem()
		node.SetString(clientName)
		return append(all, node)
	}
	base := all[max(0, slices.IndexFunc(all, accepts))]
	for _, f := range fieldsOf(typ) {
		for _, value := range d.variants(f) {
			args := with(base, f, value)
			if ip, ok := typ.FieldByName("IP"); ok && f.Name == "Name" { // for a prepared query that sorts by it
				args = with(args, ip, "10.1.0.1")
			}
			if latest, ok := typ.FieldByName("Latest"); ok && (f.Name == "Failing" || f.Name == "On") {
				args = with(args, latest, true)
			}
			if !accepts(args) {
				args = with(reflect.New(typ).Elem(), f, value)
			}
			all = append(all, args)
		}
	}
	return all
}

// fieldsOf returns the exported fields of a struct, including embedded ones, and nil for another type.
func fieldsOf(typ reflect.Type) []reflect.StructField {
	if typ.Kind() != reflect.Struct {
		return nil
	}
	return slices.DeleteFunc(reflect.VisibleFields(typ), func(f reflect.StructField) bool { return !f.IsExported() || f.Anonymous })
}

// with returns a copy of args with one field changed.
func with(args reflect.Value, f reflect.StructField, value any) reflect.Value {
	changed := reflect.New(args.Type()).Elem()
	changed.Set(args)
	changed.FieldByIndex(f.Index).Set(reflect.ValueOf(value).Convert(f.Type))
	return changed
}
