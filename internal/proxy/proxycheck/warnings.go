package proxycheck

import (
	"context"
	"encoding/json"
	"slices"

	"lictor/internal/mesh/configentry"
)

// Warnings describes the settings of an entry that are risky or have no effect, in any cluster.
func Warnings(e *configentry.Entry) []string {
	return slices.Concat(permissiveModeWarnings(e), Extensions(e), configentry.LiteralDenies(e), configentry.ShadowedDenies(e))
}

// ProxyWarnings describes the settings of an entry, which has just been written, that the cluster's built-in proxies cannot enforce.
func ProxyWarnings(ctx context.Context, cluster Cluster, e *configentry.Entry) []string {
	var warnings []string
	report := Entry(ctx, cluster, e)
	for _, finding := range report.Findings {
		warnings = append(warnings, finding.String())
	}
	if report.Truncated {
		warnings = append(warnings, "more settings or proxies may be affected. Check a service with: lictor troubleshoot service NAME")
	}
	return warnings
}

// AllWarnings returns the Warnings and the ProxyWarnings of a stored entry.
func AllWarnings(ctx context.Context, cluster Cluster, e *configentry.Entry) []string {
	return append(Warnings(e), ProxyWarnings(ctx, cluster, e)...)
}

// permissiveModeWarnings describes the settings that admit traffic without mutual TLS.
func permissiveModeWarnings(e *configentry.Entry) []string {
	var settings struct {
		MutualTLSMode                    string
		AllowEnablingPermissiveMutualTLS bool
	}
	const risk = "accept traffic without mutual TLS, to which intentions do not apply. Use it only while services move into the mesh"
	switch err := json.Unmarshal([]byte(e.Text), &settings); {
	case err == nil && settings.MutualTLSMode == "permissive":
		return []string{"MutualTLSMode=permissive makes proxies " + risk}
	case err == nil && settings.AllowEnablingPermissiveMutualTLS:
		return []string{"AllowEnablingPermissiveMutualTLS=true lets services choose to " + risk}
	}
	return nil
}
