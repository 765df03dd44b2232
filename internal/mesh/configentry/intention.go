package configentry

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"lictor/internal/state"
)

// An Intention is one source of a service-intentions entry together with its destination, as the intentions API returns it. Only
// intentions created through the legacy API have an ID.
type Intention struct {
	ID              string `json:",omitempty"`
	Description     string `json:",omitempty"`
	SourceNS        string
	SourceName      string
	SourcePeer      string `json:",omitempty"`
	DestinationNS   string
	DestinationName string
	SourceType      string
	Action          string            `json:",omitempty"`
	Permissions     []*Permission     `json:",omitempty"`
	JWT             *JWTRequirement   `json:",omitempty"` // of the destination; ignored in writes
	Meta            map[string]string `json:",omitempty"`
	Precedence      int
	CreatedAt       *time.Time `json:",omitempty"`
	UpdatedAt       *time.Time `json:",omitempty"`
	Hash            []byte     `json:",omitempty"`
	CreateIndex     uint64
	ModifyIndex     uint64
}

// IntentionTenancy holds the namespaces and partitions in an intention's JSON.
type IntentionTenancy struct{ SourceNS, DestinationNS, SourcePartition, DestinationPartition string }

// Validate rejects all but the default ones, so that an intention does not apply to other services of the same names.
func (t IntentionTenancy) Validate() error {
	for _, name := range []string{t.SourceNS, t.DestinationNS, t.SourcePartition, t.DestinationPartition} {
		if anyNonDefault(name) {
			return fmt.Errorf("%q: %s", name, onlyDefault)
		}
	}
	return nil
}

// intention converts one of the entry's sources to an Intention.
func (e *Entry) intention(s *Source) *Intention {
	i := &Intention{
		ID: s.LegacyID, Description: s.Description, SourceNS: defaultName, SourceName: s.Name, SourcePeer: s.Peer,
		DestinationNS: defaultName, DestinationName: e.Name, SourceType: s.Type, Action: s.Action, Permissions: s.Permissions,
		Precedence: s.Precedence, CreateIndex: e.CreateIndex, ModifyIndex: e.ModifyIndex,
	}
	if s.LegacyID != "" {
		i.Meta, i.CreatedAt, i.UpdatedAt = s.LegacyMeta, s.LegacyCreateTime, s.LegacyUpdateTime
		text, _ := json.Marshal(s) // cannot fail for a Source
		sum := sha256.Sum256(append(text, e.Name...))
		i.Hash = sum[:]
	}
	return i
}

// source converts the intention to a Source.
func (i *Intention) source() *Source {
	return &Source{Name: i.SourceName, Peer: i.SourcePeer, Action: i.Action, Permissions: i.Permissions, Type: i.SourceType, Description: i.Description,
		LegacyMeta: i.Meta}
}

// String describes the intention in Consul's format.
func (i *Intention) String() string {
	effect := "Action: " + strings.ToUpper(i.Action)
	if len(i.Permissions) > 0 {
		effect = fmt.Sprintf("Permissions: %d", len(i.Permissions))
	}
	id := ""
	if i.ID != "" {
		id = "ID: " + i.ID + ", "
	}
	return fmt.Sprintf("default/%s => default/%s (%sPrecedence: %d, %s)", i.SourceName, i.DestinationName, id, i.Precedence, effect)
}

// comparePrecedence sorts intentions in evaluation order.
func comparePrecedence(a, b *Intention) int {
	return cmp.Or(cmp.Compare(b.Precedence, a.Precedence), cmp.Compare(a.SourceName, b.SourceName),
		cmp.Compare(a.SourcePeer, b.SourcePeer), cmp.Compare(a.DestinationName, b.DestinationName))
}

// intentionsOf lists the intentions of an entry, which may be nil.
func intentionsOf(e *Entry) ([]*Intention, error) {
	if e == nil {
		return nil, nil
	}
	c, err := e.Content()
	if err != nil {
		return nil, err
	}
	return e.intentions(c.(*Intentions)), nil
}

// intentionsAt is intentionsOf for the sources at some positions. It decodes no others.
func intentionsAt(e *Entry, positions ...int) ([]*Intention, error) {
	content, err := e.outline().decode(positions)
	if err != nil {
		return nil, err
	}
	return e.intentions(content), nil
}

// intentionAt returns the intention at a position of an entry, or nil if the entry is nil or the position is -1.
func intentionAt(e *Entry, at int) (*Intention, error) {
	if e == nil || at < 0 {
		return nil, nil
	}
	all, err := intentionsAt(e, at)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// A selector lists some intentions of an entry, which may be nil.
type selector func(*Entry) ([]*Intention, error)

// fromSource selects the intentions that match a local source service.
func fromSource(service string) selector {
	return func(e *Entry) ([]*Intention, error) {
		o := e.outline()
		positions := o.positions(service, "")
		if service != wildcard {
			positions = append(positions, o.positions(wildcard, "")...)
		}
		return intentionsAt(e, positions...)
	}
}

// intentions converts the sources of content, which is all or part of the entry's.
func (e *Entry) intentions(content *Intentions) (all []*Intention) {
	for _, s := range content.Sources {
		i := e.intention(s)
		i.JWT = content.JWT
		if i.ID == "" { // an intention of the legacy API has its own
			i.Meta = content.Meta
		}
		all = append(all, i)
	}
	return all
}

// matchDestination lists the intentions that match a destination service, in evaluation order.
func matchDestination(tx *state.Tx, service string) ([]*Intention, error) {
	return collect(entriesFor(tx, service), intentionsOf)
}

// entriesFor returns the entries whose intentions match a destination service. Missing ones are nil.
func entriesFor(tx *state.Tx, destination string) iter.Seq[*Entry] {
	entries := []*Entry{Find(tx, ServiceIntentions, destination)}
	if destination != wildcard {
		entries = append(entries, Find(tx, ServiceIntentions, wildcard))
	}
	return slices.Values(entries)
}

// matchSource lists the intentions that match a local source service, in evaluation order.
func matchSource(tx *state.Tx, service string) ([]*Intention, error) {
	destinations := slices.Concat(destinationsOf(tx, service, Allow), destinationsOf(tx, service, Deny),
		destinationsOf(tx, wildcard, Allow), destinationsOf(tx, wildcard, Deny))
	var entries []*Entry
	each := narrow(tx, len(destinations), ServiceIntentions)
	for _, destination := range lowerUnique(destinations) {
		entries = append(entries, Find(each, ServiceIntentions, destination))
	}
	return collect(slices.Values(entries), fromSource(service))
}

// collect lists the selected intentions of the entries, in evaluation order.
func collect(entries iter.Seq[*Entry], selected selector) ([]*Intention, error) {
	var all []*Intention
	for e := range entries {
		intentions, err := selected(e)
		if err != nil {
			return nil, err
		}
		all = append(all, intentions...)
	}
	slices.SortFunc(all, comparePrecedence)
	return all, nil
}

// byID returns the entry that holds the intention with this ID, or nil, and the intention's position in its sources.
func byID(tx *state.Tx, id string) (*Entry, int) {
	for e := range Entries.Each(tx, "intention-ids", state.Key(id)) {
		if !strings.Contains(e.Text, id) { // Apply has never found an ID that JSON escapes
			continue
		}
		if at := e.outline().positionOfID(id); at >= 0 {
			return e, at
		}
	}
	return nil, 0
}

// storedID returns an intention ID from a request in lower case, unless it is stored as spelled. Apply compares IDs exactly.
func storedID(tx *state.Tx, id string) string {
	lower := strings.ToLower(id)
	if lower == id {
		return id
	}
	if e, _ := byID(tx, id); e != nil {
		return id
	}
	return lower
}

// findExact returns the intention between two services, or nil.
func findExact(tx *state.Tx, source, peer, destination string) (*Intention, error) {
	e := Find(tx, ServiceIntentions, destination)
	o := e.outline()
	if err := o.err(); err != nil {
		return nil, err
	}
	return intentionAt(e, o.position(source, peer))
}

// rulesFor returns the connection rules that the selected intentions of a destination make.
func rulesFor(tx *state.Tx, destination string, selected selector, defaultAllow bool) (Rules, error) {
	all, err := collect(entriesFor(tx, destination), selected)
	if err != nil {
		return nil, err
	}
	return RulesOf(all, defaultAllow), nil
}

// RulesOf converts the intentions that match a destination to connection rules. L7 intentions deny, because there is no request to
// evaluate.
func RulesOf(all []*Intention, defaultAllow bool) Rules {
	var rules Rules
	for _, i := range all {
		switch {
		case i.SourcePeer != "":
		case len(i.Permissions) > 0:
			rules = append(rules, Rule{i.SourceName, Verdict{false, "Matched L7 intention: " + i.String()}})
		default:
			rules = append(rules, Rule{i.SourceName, Verdict{i.Action == Allow, "Matched L4 intention: " + i.String()}})
		}
	}
	return append(rules, Rule{wildcard, Verdict{defaultAllow, "Default behavior configured by ACLs"}})
}

// Decide returns the verdict for a connection from source. Empty rules deny.
func (r Rules) Decide(source string) Verdict {
	for _, rule := range r {
		if rule.Source == wildcard || rule.Source == source {
			return rule.Verdict
		}
	}
	return Verdict{}
}
