package local

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
)

// tagsHash identifies the tags of a definition. It is never empty.
func tagsHash(d *catalog.ServiceDefinition) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", d.Tags))
	return sum[:12]
}

// syncedTags returns the value of checkpoint.SyncedTags. It covers every service from a configuration file, because an edit
// can change its tags and set EnableTagOverride at once.
func syncedTags(t *table) map[string][]byte {
	hashes := map[string][]byte{}
	for id, e := range t.services {
		switch {
		case e.deleted || (e.source == API && !e.row.EnableTagOverride):
		case e.newTags:
			hashes[id] = nil
		default:
			hashes[id] = tagsHash(e.def)
		}
	}
	return hashes
}

// tagsChanged reports whether a definition's tags are known not to have been synced before the restart.
func (u *startup) tagsChanged(d *catalog.ServiceDefinition) bool {
	hash, known := u.saved.SyncedTags[d.ID]
	return known && !bytes.Equal(hash, tagsHash(d))
}

// tagsUpdated requests a checkpoint for a service whose new tags are being registered or synced. e may be nil. The caller holds mu.
func (s *inventory) tagsUpdated(e *service) {
	if e != nil && e.newTags && e.row.EnableTagOverride {
		retry.Wake(s.checkpointDue)
	}
}

const maxLateTags = 8 // per service

// lateTags are tags that a frozen server may still write over newer ones.
type lateTags struct {
	tags  []string
	until time.Time
}

// noteLateTags records the tags of a write with an unknown outcome.
func noteLateTags(t *table, w *write, until time.Time) {
	if w.register == nil || w.register.Service == nil {
		return
	}
	row := w.register.Service
	if e := t.services[row.ID]; e != nil {
		others := slices.DeleteFunc(e.lateTags, func(l lateTags) bool { return slices.Equal(l.tags, row.Tags) })
		e.lateTags = append(others[max(0, len(others)+1-maxLateTags):], lateTags{row.Tags, until})
	}
}

// rejectLateTags keeps the agent's own late write of an earlier definition from counting as an override.
func rejectLateTags(t *table, r *Remote, now time.Time) {
	for _, row := range r.Services {
		isLate := func(l lateTags) bool { return now.Before(l.until) && slices.Equal(l.tags, row.Tags) }
		if e := t.service(row.ID); e != nil && slices.ContainsFunc(e.lateTags, isLate) && !slices.Equal(e.def.Tags, row.Tags) {
			e.newTags = true
		}
	}
}
