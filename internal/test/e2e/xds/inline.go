package main

import (
	"maps"
	"strings"
)

// epochKey is the metadata by which Lictor makes Envoy drain a filter chain after a revocation.
const epochKey = "lictor.intentions"

// inline returns a copy of a resource with the mesh's secrets and the discovered filters in place, as an older Envoy gets it.
// A reference to a resource that has not arrived stays, and shows as a difference.
func (p *proxy) inline(v any) any {
	switch v := v.(type) {
	case []any:
		out := []any{}
		for _, item := range v {
			if item = p.inline(item); !isEmptyJWTFilter(item) {
				out = append(out, item)
			}
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for field, value := range v {
			out[field] = p.inline(value)
		}
		p.inlineSecrets(out)
		p.inlineFilter(out)
		dropEpoch(out)
		return out
	}
	return v
}

// isMeshSecret reports whether a secret is a leaf certificate or the roots. A suffix names a linked service, or the callers.
func isMeshSecret(name string) bool {
	name, _, _ = strings.Cut(name, "/")
	return name == "unnamed_cert_e3b0c442" || name == "unnamed_ca_cert_e3b0c442"
}

// meshSecret returns a field of the secret that an SdsSecretConfig names, or nil.
func (p *proxy) meshSecret(config any, field string) map[string]any {
	name := valueAt[string](config, "name")
	if !isMeshSecret(name) {
		return nil
	}
	return valueAt[map[string]any](p.held[ref{secretType, name}].body, field)
}

func (p *proxy) inlineSecrets(context map[string]any) {
	if configs := valueAt[[]any](context, "tls_certificate_sds_secret_configs"); len(configs) == 1 {
		if leaf := p.meshSecret(configs[0], "tls_certificate"); leaf != nil {
			context["tls_certificates"] = []any{leaf}
			delete(context, "tls_certificate_sds_secret_configs")
		}
	}
	combined := valueAt[map[string]any](context, "combined_validation_context")
	if roots := p.meshSecret(combined["validation_context_sds_secret_config"], "validation_context"); roots != nil {
		validation := maps.Clone(roots)
		maps.Copy(validation, valueAt[map[string]any](combined, "default_validation_context"))
		context["validation_context"] = validation
		delete(context, "combined_validation_context")
	}
}

func (p *proxy) inlineFilter(filter map[string]any) {
	if filter["config_discovery"] == nil {
		return
	}
	name := valueAt[string](filter, "name")
	if config := valueAt[map[string]any](p.held[ref{filterType, name}].body, "typed_config"); config != nil {
		filter["name"], _, _ = strings.Cut(name, "/") // a terminating gateway appends the linked service
		filter["typed_config"] = config
		delete(filter, "config_discovery")
	}
}

// isEmptyJWTFilter reports whether a filter only holds the place for JWT providers that intentions may name later.
func isEmptyJWTFilter(filter any) bool {
	config := valueAt[map[string]any](filter, "typed_config")
	return len(config) == 1 && strings.HasSuffix(valueAt[string](config, "@type"), ".JwtAuthentication")
}

func dropEpoch(chain map[string]any) {
	namespaces := valueAt[map[string]any](chain, "metadata", "filter_metadata")
	if len(namespaces) == 1 && namespaces[epochKey] != nil {
		delete(chain, "metadata")
	}
}
