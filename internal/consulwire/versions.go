package consulwire

import (
	"encoding/json"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
)

// MissingInEntry returns the kind of a config entry if the version lacks it, and otherwise the fields that it would ignore.
func MissingInEntry(v consulversion.Version, e *configentry.Entry) ([]consulversion.Feature, error) {
	if !v.HasKind(e.Kind) {
		return []consulversion.Feature{consulversion.Kind(e.Kind)}, nil
	}
	var content any
	if err := json.Unmarshal([]byte(e.Text), &content); err != nil {
		return nil, err
	}
	return v.MissingFields(e.Kind, content), nil
}

// MissingInGrants returns the grants of a token or role that the version would ignore.
func MissingInGrants(v consulversion.Version, g *aclstore.Grants) (missing []consulversion.Feature) {
	if len(g.NodeIdentities) > 0 && !v.Has(consulversion.NodeIdentities) {
		missing = append(missing, consulversion.NodeIdentities)
	}
	for _, p := range g.TemplatedPolicies {
		if f := consulversion.Template(p.TemplateName); !v.Has(f) {
			missing = append(missing, f)
		}
	}
	return missing
}
