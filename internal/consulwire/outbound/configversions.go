package outbound

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	wire "lictor/internal/consulwire"
	"lictor/internal/mesh/configentry"
)

// fieldVersions has the first minor version of Consul 1.x in which every release knows a field. An older server stores the entry
// without it. A key is a field's name, or "Parent.Name"; the parent of a top-level field is the kind.
var fieldVersions = map[string]int{
	"Meta": 9, "LoadBalancer": 9,
	"service-defaults.Mode": 10, "proxy-defaults.Mode": 10, "TransparentProxy": 10, "UpstreamConfig": 10,
	"RequestHeaders": 11, "ResponseHeaders": 11, "SDS": 11, "Listeners.TLS": 11, "Services.TLS": 11,
	"mesh.TLS": 12, "TLSMinVersion": 12, "TLSMaxVersion": 12, "CipherSuites": 12,
	"mesh.HTTP": 13, "service-defaults.Destination": 13, "MaxInboundConnections": 13,
	"Peer": 14, "Targets": 14, "mesh.Peering": 14, "RetryOn": 14, "LocalConnectTimeoutMs": 14, "LocalRequestTimeoutMs": 14,
	"BalanceInboundConnections": 14, "BalanceOutboundConnections": 14, "EnforcingConsecutive5xx": 14, "ingress-gateway.Defaults": 14,
	"Services.MaxConnections": 14, "Services.MaxPendingRequests": 14, "Services.MaxConcurrentRequests": 14,
	"EnvoyExtensions": 15, "AccessLogs": 15, "IdleTimeout": 15, "Services.PassiveHealthCheck": 15,
	"service-resolver.RequestTimeout": 16, "MutualTLSMode": 16, "AllowEnablingPermissiveMutualTLS": 16, "SamenessGroup": 16,
	"FailoverPolicy": 16, "JWT": 16, "MaxEjectionPercent": 16, "BaseEjectionTime": 16,
	"PrioritizeByLocality": 17, "RateLimits": 17, "CaseInsensitive": 18, "DisableAutoHostRewrite": 19,
	"ValidateClusters": 20, "RequestNormalization": 21, "Header.Contains": 21, "IgnoreCase": 21,
}

// freeFormFields are the objects whose keys users choose.
var freeFormFields = []string{"Meta", "LegacyMeta", "Config", "Subsets", "Arguments", "Add", "Set"}

func (c *call) knowsKind(kind string) bool { return !c.predates(wire.KindVersions[kind]) }

// checkConfigEntry fails if the server does not know the entry's kind, or would drop one of its fields.
func (c *call) checkConfigEntry(e *configentry.Entry) error {
	var content any
	if err := json.Unmarshal([]byte(e.Text), &content); err != nil {
		return err
	}
	_, err := c.checkFields(e.Kind, content)
	return cmp.Or(c.requireVersion(true, wire.KindVersions[e.Kind], "a config entry of kind "+e.Kind), err)
}

// checkFields checks the fields below a JSON value, and reports whether the value holds anything but zero values.
func (c *call) checkFields(parent string, value any) (used bool, err error) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			_, elementErr := c.checkFields(parent, element)
			err = cmp.Or(err, elementErr)
		}
		return len(value) > 0, err
	case map[string]any:
		if slices.Contains(freeFormFields, parent) {
			return len(value) > 0, nil
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			fieldUsed, fieldErr := c.checkFields(name, value[name])
			minor := max(fieldVersions[name], fieldVersions[parent+"."+name])
			used, err = used || fieldUsed, cmp.Or(err, c.requireVersion(fieldUsed, minor, "the field "+parent+"."+name), fieldErr)
		}
		return used, err
	}
	return value != nil && value != "" && value != "0s" && value != false && value != 0.0, nil
}
