package writecost

import (
	"reflect"
	"slices"

	"lictor/catalog"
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
	with := func(args reflect.Value, f reflect.StructField, value any) reflect.Value {
		changed := reflect.New(typ).Elem()
		changed.Set(args)
		changed.FieldByIndex(f.Index).Set(reflect.ValueOf(value).Convert(f.Type))
		return changed
	}
	fields := slices.DeleteFunc(reflect.VisibleFields(typ), func(f reflect.StructField) bool { return !f.IsExported() })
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
