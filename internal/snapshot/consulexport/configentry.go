package consulexport

import (
	"io"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
)

// writeConfigEntries writes each entry as a string of two MessagePack values: its kind, and a request that holds the entry.
func (s *source) writeConfigEntries(out *encoder) {
	for _, entry := range s.entries {
		switch kind := entry.Kind; {
		case kind == configentry.ServiceIntentions && !out.version.HasKind(kind):
			writeLegacyIntentions(out, entry)
		case kind == configentry.BoundAPIGateway: // Consul derives it from the gateway and its routes.
		case kind == configentry.SamenessGroup:
			out.omitted["sameness-group config entries"]++
		default:
			out.row(consulsnap.ConfigEntry, append(out.pack(entry.Kind), out.pack(fields{"Entry": out.configEntry(entry)})...))
		}
	}
}

// ConfigEntry converts an entry to the value that the newest Consul encodes in RPCs. Older ones ignore the fields that they lack.
// omitted counts the settings that no version has, as Export.Omitted does.
func ConfigEntry(entry *configentry.Entry) (value any, omitted map[string]int, err error) {
	e := newEncoder(io.Discard, map[string]int{})
	e.version = consulversion.Newest
	value = e.configEntry(entry)
	return value, e.omitted, e.err
}

func (e *encoder) configEntry(entry *configentry.Entry) any {
	content, err := entry.Content()
	if err != nil {
		e.check(err)
		return nil
	}
	row := e.fields(content)
	row["Kind"], row["Name"], row["Hash"] = entry.Kind, entry.Name, entry.Hash
	row["CreateIndex"], row["ModifyIndex"] = entry.CreateIndex, entry.ModifyIndex
	switch content := content.(type) {
	case *configentry.MeshSettings:
		delete(row, "Kind")
		delete(row, "Name")
	case *configentry.Exports:
		delete(row, "Kind")
	case *configentry.BoundGateway:
		type serviceName struct{ Name string }
		services := map[serviceName]any{}
		for name, routes := range content.Services {
			services[serviceName{name}] = routes
		}
		row["Services"] = services
	case *configentry.ProxySettings:
		row["Protocol"] = content.DefaultProtocol()
		return e.pack(row)
	}
	return row
}
