package consulexport

import (
	"strings"

	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot/consulsnap"
)

// writeConfigEntries writes each entry as a string of two MessagePack values: its kind, and a request that holds the entry.
func (s *source) writeConfigEntries(out *encoder) {
	for _, entry := range s.entries {
		if entry.Kind == configentry.BoundAPIGateway {
			continue // Consul derives it from the gateway and its routes.
		}
		content, err := entry.Content()
		if err != nil {
			out.check(err)
			return
		}
		row := out.fields(content)
		row["Kind"], row["Name"], row["Hash"] = entry.Kind, entry.Name, entry.Hash
		row["CreateIndex"], row["ModifyIndex"] = entry.CreateIndex, entry.ModifyIndex
		request := fields{"Entry": row}
		switch content := content.(type) {
		case *configentry.MeshSettings:
			delete(row, "Kind")
			delete(row, "Name")
		case *configentry.Exports:
			delete(row, "Kind")
		case *configentry.ProxySettings:
			row["Protocol"] = defaultProtocol(content.Config)
			request["Entry"] = out.pack(row)
		case *configentry.Sameness:
			out.omitted["sameness-group config entries"]++
			continue
		}
		out.row(consulsnap.ConfigEntry, append(out.pack(entry.Kind), out.pack(request)...))
	}
}

// defaultProtocol returns the protocol in the Config of proxy-defaults, which Consul also stores as a field.
func defaultProtocol(config map[string]any) string {
	value := config["protocol"]
	for key := range config {
		if value == nil && strings.EqualFold(key, "protocol") {
			value = config[key]
		}
	}
	protocol, _ := value.(string)
	return strings.ToLower(protocol)
}
