package configentry

import (
	"encoding/json"
	"slices"
	"time"

	"lictor/internal/state"
)

//msgp:timezone utc
//go:generate go tool msgp -o intentionchange_gen.go -tests=false -io=false

// The verbs of ChangeIntention.
const (
	CreateIntention = "create" // requires a new ID
	UpdateIntention = "update" // by ID
	UpsertIntention = "upsert" // by source and destination; drops the ID
	DeleteIntention = "delete" // by ID if one is given, otherwise by source and destination
)

// A ChangeIntention changes one source of a service-intentions entry, and creates or deletes the entry as needed.
type ChangeIntention struct {
	Verb        string
	ID          string
	Destination string
	Source      string // a Source as JSON; a deletion uses only Name and Peer
	Now         time.Time
	Version     int `msg:"Version,omitempty"` // see CommandVersion
}

// Apply changes the entry. It fails without a change if the result would be invalid.
func (c *ChangeIntention) Apply(tx *state.Tx) (any, error) {
	var source Source
	if err := json.Unmarshal([]byte(c.Source), &source); err != nil {
		return nil, err
	}
	e, at, err := c.find(tx, &source)
	if err != nil {
		return nil, err
	}
	if e == nil {
		if c.Verb == DeleteIntention {
			return true, nil
		}
		e = &Entry{Kind: ServiceIntentions, Name: c.Destination, Text: "{}"}
	}
	content, err := e.Content()
	if err != nil {
		return nil, err
	}
	in := content.(*Intentions)
	switch {
	case c.Verb == DeleteIntention && at < 0:
		return true, nil
	case c.Verb == DeleteIntention && len(in.Sources) == 1:
		return (&Delete{Kind: e.Kind, Name: e.Name, Version: c.Version}).Apply(tx)
	case c.Verb == DeleteIntention:
		in.Sources = slices.Delete(in.Sources, at, at+1)
	case c.Verb == UpsertIntention:
		source.LegacyID, source.LegacyMeta, source.LegacyCreateTime, source.LegacyUpdateTime = "", nil, nil, nil
		in.setSource(at, &source)
	default:
		source.LegacyID, source.LegacyCreateTime, source.LegacyUpdateTime = c.ID, &c.Now, &c.Now
		if at >= 0 {
			source.LegacyCreateTime = in.Sources[at].LegacyCreateTime
		}
		in.setSource(at, &source)
	}
	if c.ID == "" {
		in.clearLegacyFields()
	}
	if err := in.canonicalize(e.Name); err != nil {
		return nil, err
	}
	changed := Entry{Kind: e.Kind, Name: e.Name}
	if err := changed.setOutlined(in); err != nil {
		return nil, err
	}
	return (&Put{Entry: changed, Version: c.Version}).Apply(tx)
}

// Error formats for an unknown intention ID.
const (
	noSuchToModify = "Cannot modify non-existent intention: '%s'"
	noSuchToDelete = "Cannot delete non-existent intention: '%s'"
)

// find returns the entry to change, which may be nil, and the position of the source in it, or -1.
func (c *ChangeIntention) find(tx *state.Tx, source *Source) (*Entry, int, error) {
	if c.Verb == UpdateIntention || c.Verb == DeleteIntention && c.ID != "" {
		e, at := byID(tx, c.ID)
		switch {
		case e == nil && c.Verb == DeleteIntention:
			return nil, 0, invalidf(noSuchToDelete, c.ID)
		case e == nil:
			return nil, 0, invalidf(noSuchToModify, c.ID)
		}
		return e, at, nil
	}
	e := Find(tx, ServiceIntentions, c.Destination)
	o := e.outline()
	switch err := o.err(); {
	case err != nil:
		return nil, 0, err
	case c.Verb != CreateIntention:
		return e, o.position(source.Name, source.Peer), nil
	case o.positionOfID("") >= 0:
		return nil, 0, invalidf("cannot use legacy intention API to edit intentions with a destination of %q after editing them via a service-intentions config entry", e.Name)
	}
	return e, -1, nil
}

// setSource replaces the source at a position, or appends s if the position is -1.
func (t *Intentions) setSource(at int, s *Source) {
	if at < 0 {
		t.Sources = append(t.Sources, s)
		return
	}
	t.Sources[at] = s
}

// clearLegacyFields removes the IDs, metadata and timestamps of the legacy API from all sources.
func (t *Intentions) clearLegacyFields() {
	for _, s := range t.Sources {
		s.LegacyID, s.LegacyMeta, s.LegacyCreateTime, s.LegacyUpdateTime = "", nil, nil, nil
	}
}
