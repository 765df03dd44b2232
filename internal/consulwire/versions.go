package consulwire

import (
	"fmt"
	"math"

	"lictor/internal/mesh/configentry"
)

// MinorVersion returns x for Consul 1.x. Any other version counts as newer than all of those.
func MinorVersion(version string) int {
	var minor int
	if _, err := fmt.Sscanf(version, "1.%d", &minor); err != nil {
		return math.MaxInt
	}
	return minor
}

// KindVersions has the minor version of Consul 1.x that introduced each kind. The other kinds are in 1.7.
var KindVersions = map[string]int{
	configentry.IngressGateway: 8, configentry.TerminatingGateway: 8, configentry.ServiceIntentions: 9, configentry.Mesh: 10,
	configentry.ExportedServices: 11, configentry.APIGateway: 15, configentry.BoundAPIGateway: 15, configentry.HTTPRoute: 15,
	configentry.TCPRoute: 15, configentry.InlineCertificate: 15, configentry.SamenessGroup: 16, configentry.JWTProvider: 16,
	configentry.FileCertificate: 19,
}
