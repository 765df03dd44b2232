package configentry

import (
	"fmt"
	"slices"
	"strings"

	"lictor/internal/snapshot/consulsnap"
)

// trafficFields are the fields that decide about TLS, routing or authorization. So does every field below them.
var trafficFields = []string{
	"TLS", "SDS",
	"Match", "Matches", "Parents", "Splits", "Subsets", "Redirect", "Failover", "Namespace", "Partition", "DestinationPort", "ExtProc",
	"Sources", "JWT", "Default", "Override", "ExtAuthz", "CredentialInjection",
}

// listenerProtocols has the protocols that each kind of gateway serves.
var listenerProtocols = map[string][]string{APIGateway: {"", "tcp", "http"}, IngressGateway: protocols}

// importChanges describes the settings of a Consul entry that have no effect after its import. Those in traffic affect TLS,
// routing or authorization. It modifies f.
func importChanges(f consulsnap.Fields) (traffic, other []string) {
	kind := f.String("Kind")
	for _, l := range f.Structs("Listeners") {
		if known := listenerProtocols[kind]; known != nil && !slices.Contains(known, strings.ToLower(l.String("Protocol"))) {
			traffic = append(traffic, fmt.Sprintf("the listener on port %d has the unsupported protocol %q", l.Uint("Port"), l.String("Protocol")))
		}
	}
	_ = checkUnknownFields(f, func(path string) { // its error lists only the first paths
		change := fmt.Sprintf("dropped the unknown field %q", path)
		if kind != BoundAPIGateway && affectsTraffic(path) { // nobody can change a bound entry, and servers derive it again
			traffic = append(traffic, change)
		} else {
			other = append(other, change)
		}
	})
	slices.Sort(traffic)
	slices.Sort(other)
	return traffic, other
}

// affectsTraffic reports whether a path such as "Listeners[0].TLS.SDS" leads through one of trafficFields.
func affectsTraffic(path string) bool {
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '.' || r == '[' })
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(trafficFields, name) })
}
