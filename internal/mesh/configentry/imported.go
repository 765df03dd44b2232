package configentry

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import imports a config entry from a Consul snapshot. It reports unknown kinds and listener protocols, and unknown fields that are set.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	name := fmt.Sprintf("config entry %q", f.String("Kind")+"/"+f.String("Name"))
	if !KnownKind(f.String("Kind")) {
		return fmt.Errorf("%w %s: unknown kind", consulsnap.ErrNotSupported, name)
	}
	dropped := dropOtherTenancies(f, "Sources") + dropOtherTenancies(f, "Services")
	if dropped > 0 && len(f.Structs("Sources"))+len(f.Structs("Services")) == 0 {
		return fmt.Errorf("%w %s: it refers only to services of other namespaces or partitions", consulsnap.ErrNotSupported, name)
	}
	e, err := parseKnownFields(f)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", consulsnap.ErrDamaged, name, err)
	}
	if e.Name == "" {
		return fmt.Errorf("%w: an entry of kind %s without a name", consulsnap.ErrDamaged, e.Kind)
	}
	e.CreateIndex, e.ModifyIndex = f.Uint("CreateIndex"), f.Uint("ModifyIndex")
	store(tx, e, CommandVersion)
	traffic, other := importChanges(f)
	if dropped > 0 {
		other = append(other, fmt.Sprintf("dropped %d services of other namespaces or partitions", dropped))
	}
	switch changes := strings.Join(slices.Concat(traffic, other), "; "); {
	case len(traffic) > 0:
		return fmt.Errorf("%w %s: %s", consulsnap.ErrChangedTraffic, name, changes)
	case len(other) > 0:
		return fmt.Errorf("%w %s: %s", consulsnap.ErrChanged, name, changes)
	}
	return nil
}

// dropOtherTenancies removes the services of other namespaces and partitions from a list field, and returns their number.
func dropOtherTenancies(f consulsnap.Fields, field string) int {
	all, isList := f[field].([]any)
	if !isList {
		return 0
	}
	kept := slices.DeleteFunc(all, func(item any) bool {
		service, _ := item.(map[string]any)
		return consulsnap.Fields(service).OtherTenancy() != ""
	})
	f[field] = kept
	return len(all) - len(kept)
}

// ParseConsul parses an entry in Consul's MessagePack form. It refuses unknown fields that are set, and modifies f.
func ParseConsul(f consulsnap.Fields) (*Entry, error) {
	e, err := parseKnownFields(f)
	if err != nil {
		return nil, err
	}
	return e, checkUnknownFields(f, nil)
}

func parseKnownFields(f consulsnap.Fields) (*Entry, error) {
	for _, part := range slices.Concat(f.Structs("Sources"), f.Struct("Status").Structs("Conditions")) {
		if err := part.Times("LegacyCreateTime", "LegacyUpdateTime", "LastTransitionTime"); err != nil {
			return nil, err
		}
	}
	if f.String("Kind") == ProxyDefaults {
		delete(f, "Protocol") // derived from Config
	}
	return new(decoder).parse(Form(f), false)
}

// checkUnknownFields fails if an unknown field is set, and passes the path of each to onUnknown, which may be nil.
func checkUnknownFields(f consulsnap.Fields, onUnknown func(path string)) error {
	pruneZeroFields(map[string]any(f))
	_, err := (&decoder{onUnknown: onUnknown}).parse(Form(f), true)
	return err
}

// pruneZeroFields deletes zero fields at any depth and reports whether v is then empty.
func pruneZeroFields(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		maps.DeleteFunc(v, func(_ string, field any) bool { return pruneZeroFields(field) })
		return len(v) == 0
	case []any:
		for _, item := range v {
			pruneZeroFields(item)
		}
		return len(v) == 0
	}
	return v == nil || reflect.ValueOf(v).IsZero()
}

// An IntentionImporter converts the intention rows of Consul before 1.9 to service-intentions entries. The zero value is ready.
type IntentionImporter struct {
	byDestination map[string][]*Intention
}

// Add collects an intention for Finish.
func (im *IntentionImporter) Add(_ *state.Tx, f consulsnap.Fields) error {
	delete(f, "Hash")
	i := &Intention{}
	if err := cmp.Or(f.Times("CreatedAt", "UpdatedAt"), f.Into(i)); err != nil {
		return err
	}
	name := fmt.Sprintf("intention %q => %q", i.SourceNS+"/"+i.SourceName, i.DestinationNS+"/"+i.DestinationName)
	if supported := []string{"", defaultName, wildcard}; !slices.Contains(supported, i.SourceNS) || !slices.Contains(supported, i.DestinationNS) {
		return fmt.Errorf("%w %s: namespaces are not supported", consulsnap.ErrNotSupported, name)
	}
	if im.byDestination == nil {
		im.byDestination = map[string][]*Intention{}
	}
	destination := strings.ToLower(i.DestinationName)
	im.byDestination[destination] = append(im.byDestination[destination], i)
	if first := im.byDestination[destination][0].DestinationName; first != i.DestinationName {
		return fmt.Errorf("%w %s: merged with the intentions for %q, which differs only in case; check the result", consulsnap.ErrChanged, name, first)
	}
	if i.SourceNS == wildcard || i.DestinationNS == wildcard {
		return fmt.Errorf("%w %s: moved to the default namespace unless it is defined there too; check its precedence", consulsnap.ErrChanged, name)
	}
	return nil
}

// Finish stores one entry per destination. An existing entry wins: Consul has already converted those intentions.
func (im *IntentionImporter) Finish(tx *state.Tx) error {
	for _, destination := range slices.Sorted(maps.Keys(im.byDestination)) {
		e, err := mergeIntentions(im.byDestination[destination])
		if err != nil {
			return fmt.Errorf("%w: intentions for %q: %w", consulsnap.ErrDamaged, destination, err)
		}
		if Find(tx, e.Kind, e.Name) == nil {
			store(tx, e, CommandVersion)
		}
	}
	return nil
}

// MergeIntentions converts intentions that are stored one by one to an entry per destination.
func MergeIntentions(all []*Intention) (entries []*Entry, err error) {
	byDestination := map[string][]*Intention{}
	for _, i := range all {
		destination := strings.ToLower(i.DestinationName)
		byDestination[destination] = append(byDestination[destination], i)
	}
	for _, destination := range slices.Sorted(maps.Keys(byDestination)) {
		e, err := mergeIntentions(byDestination[destination])
		if err != nil {
			return nil, fmt.Errorf("intentions for %q: %w", destination, err)
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// mergeIntentions builds the entry of one destination. Among intentions with the same source, the highest precedence wins.
func mergeIntentions(all []*Intention) (*Entry, error) {
	slices.SortFunc(all, comparePrecedence)
	e := &Entry{Kind: ServiceIntentions, Name: all[0].DestinationName, CreateIndex: all[0].CreateIndex}
	content, seen := &Intentions{}, map[string]bool{}
	for _, i := range all {
		e.CreateIndex, e.ModifyIndex = min(e.CreateIndex, i.CreateIndex), max(e.ModifyIndex, i.ModifyIndex)
		if seen[i.SourceName] {
			continue
		}
		seen[i.SourceName] = true
		s := i.source()
		s.LegacyID, s.LegacyCreateTime, s.LegacyUpdateTime = i.ID, i.CreatedAt, i.UpdatedAt
		content.Sources = append(content.Sources, s)
	}
	if err := content.canonicalize(e.Name); err != nil {
		return nil, err
	}
	return e, e.setContent(content)
}
