package consulversion

import (
	"cmp"
	"maps"
	"slices"
)

// Kind returns the feature of a config entry kind.
func Kind(kind string) Feature { return Feature{"a config entry of kind " + kind, kinds[kind]} }

// HasKind reports whether v has a config entry kind.
func (v Version) HasKind(kind string) bool { return v.Has(Kind(kind)) }

// HasField reports whether v has a field of a config entry, provided that it has the kind and the enclosing field, parent.
// The parent of a top-level field is the kind.
func (v Version) HasField(kind, parent, name string) bool { return v.Has(field(kind, parent, name)) }

func field(kind, parent, name string) Feature {
	path := parent + "." + name
	return Feature{"the field " + path, cmp.Or(fields[path], fields[kind+"/"+name], fields[name])}
}

// freeFormFields are the objects whose keys users choose.
var freeFormFields = []string{"Meta", "LegacyMeta", "Config", "Subsets", "Arguments", "Add", "Set"}

// MissingFields lists the fields that a config entry sets and v lacks, each once and without the fields below it.
// Such a server stores the entry without them. content is the entry as encoding/json decodes it into an any.
func (v Version) MissingFields(kind string, content any) (missing []Feature) {
	var walk func(parent string, value any)
	walk = func(parent string, value any) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				walk(parent, element)
			}
		case map[string]any:
			if slices.Contains(freeFormFields, parent) {
				return
			}
			for _, name := range slices.Sorted(maps.Keys(value)) {
				if f := field(kind, parent, name); v.Has(f) {
					walk(name, value[name])
				} else if isSet(name, value[name]) && !slices.Contains(missing, f) {
					missing = append(missing, f)
				}
			}
		}
	}
	walk(kind, content)
	return missing
}

// isSet reports whether a field holds anything but zero values.
func isSet(name string, value any) bool {
	switch value := value.(type) {
	case []any:
		return len(value) > 0
	case map[string]any:
		for key, inner := range value {
			if slices.Contains(freeFormFields, name) || isSet(key, inner) {
				return true
			}
		}
		return false
	}
	return value != nil && value != "" && value != "0s" && value != false && value != 0.0
}
