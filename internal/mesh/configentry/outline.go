package configentry

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// An outline locates the sources of a service-intentions entry, so that a request about one source decodes no others. It is derived
// from the entry's text when the entry is stored or restored, is never encoded, and does not change afterwards.
type outline struct {
	text    string          // the Entry.Text that it describes
	sources []sourceOutline // in stored order
	byName  []int           // the positions in sources, sorted by name, peer and position
	common  string          // the content without its sources, as JSON; empty if there is nothing else
	hasL7   bool            // some source has Permissions
	failure string          // why the text does not decode; an interface here would make snapshots sort the fields of every entry
}

// err returns the reason why the text does not decode, or nil.
func (o outline) err() error {
	if o.failure == "" {
		return nil
	}
	return errors.New(o.failure)
}

// A sourceOutline has the fields by which a source is found and indexed.
type sourceOutline struct {
	name, peer, id string
	allows         bool   // some or all requests
	text           string // the whole Source as JSON
}

// deriveOutline stores the outline in a service-intentions entry that no other goroutine can see yet.
func (e *Entry) deriveOutline() {
	if e.Kind == ServiceIntentions {
		e.derived = new(e.outline())
	}
}

// setOutlined is setContent for an entry that is about to be stored. It saves decoding the new text for its outline.
func (e *Entry) setOutlined(c Content) error {
	if err := e.setContent(c); err != nil {
		return err
	}
	if intentions, ok := c.(*Intentions); ok {
		e.derived = new(newOutline(e.Text, intentions))
	}
	return nil
}

// outline returns the entry's outline, which is empty if e is nil or of another kind. It decodes an entry that is not stored.
func (e *Entry) outline() outline {
	if e == nil || e.Kind != ServiceIntentions {
		return outline{}
	}
	if e.derived != nil && e.derived.text == e.Text { // a copy of a stored entry may have a new text
		return *e.derived
	}
	c, err := e.Content()
	if err != nil {
		return outline{text: e.Text, failure: err.Error()}
	}
	return newOutline(e.Text, c.(*Intentions))
}

// newOutline describes content, whose JSON is text. It skips null sources, which no request can store.
func newOutline(text string, content *Intentions) outline {
	o := outline{text: text, sources: make([]sourceOutline, 0, len(content.Sources)), byName: make([]int, 0, len(content.Sources))}
	if content.JWT != nil || len(content.Meta) > 0 {
		common, _ := json.Marshal(Intentions{JWT: content.JWT, Meta: content.Meta}) // cannot fail for decoded content
		o.common = string(common)
	}
	rest := strings.TrimPrefix(text, `{"Sources":[`)
	for _, s := range content.Sources {
		if s == nil {
			continue
		}
		isL7 := len(s.Permissions) > 0
		id := string([]rune(s.LegacyID)) // only an ID has not passed through JSON yet, which replaces invalid UTF-8
		source := sourceOutline{name: s.Name, peer: s.Peer, id: id, allows: s.Action == Allow || isL7}
		source.text, rest = cutSource(rest, s)
		o.hasL7 = o.hasL7 || isL7
		o.byName = append(o.byName, len(o.sources))
		o.sources = append(o.sources, source)
	}
	slices.SortFunc(o.byName, func(a, b int) int {
		return cmp.Or(o.sources[a].compare(o.sources[b].name, o.sources[b].peer), cmp.Compare(a, b))
	})
	return o
}

// cutSource returns the JSON of s. If the list starts with it, as in every entry that setContent has encoded, the result shares the
// list's memory and rest has the following sources.
func cutSource(list string, s *Source) (text, rest string) {
	encoded, _ := json.Marshal(s) // cannot fail for decoded content
	if n := len(encoded); n <= len(list) && list[:n] == string(encoded) {
		return list[:n], strings.TrimPrefix(list[n:], ",")
	}
	return string(encoded), list
}

func (s *sourceOutline) compare(name, peer string) int {
	if s.name != name {
		return strings.Compare(s.name, name)
	}
	return strings.Compare(s.peer, peer)
}

// positions lists where the sources with this name and peer are, in order. Only an imported or replicated entry can have several.
func (o outline) positions(name, peer string) (found []int) {
	first, _ := slices.BinarySearchFunc(o.byName, name, func(at int, name string) int { return o.sources[at].compare(name, peer) })
	for _, at := range o.byName[first:] {
		if o.sources[at].compare(name, peer) != 0 {
			break
		}
		found = append(found, at)
	}
	return found
}

// position returns the first of positions, or -1.
func (o outline) position(name, peer string) int {
	if found := o.positions(name, peer); len(found) > 0 {
		return found[0]
	}
	return -1
}

// positionOfID returns where the first source with this ID of the legacy API is, or -1.
func (o outline) positionOfID(id string) int {
	return slices.IndexFunc(o.sources, func(s sourceOutline) bool { return s.id == id })
}

// decode returns the entry's content with only the sources at these positions. The caller owns the result.
func (o outline) decode(positions []int) (*Intentions, error) {
	if err := o.err(); err != nil {
		return nil, err
	}
	content := new(Intentions)
	if o.common != "" {
		if err := json.Unmarshal([]byte(o.common), content); err != nil {
			return nil, err
		}
	}
	for _, at := range positions {
		s := new(Source)
		if err := json.Unmarshal([]byte(o.sources[at].text), s); err != nil {
			return nil, err
		}
		content.Sources = append(content.Sources, s)
	}
	return content, nil
}
