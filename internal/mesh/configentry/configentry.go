// Package configentry stores and validates configuration entries, which configure services, gateways, intentions and the mesh as a
// whole. Other packages turn them into proxy configuration.
package configentry

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"strings"

	"lictor/internal/state"
)

//go:generate go tool msgp -o configentry_gen.go -tests=false -io=false

// An Entry is a stored configuration entry of any kind.
type Entry struct {
	Kind        string
	Name        string
	Text        string   // the content as JSON: see Content
	Mentions    []string `msg:"Mentions,allownil"` // referenced services, in lower case
	Hash        uint64   // of the kind, name and content
	CreateIndex uint64
	ModifyIndex uint64

	derived *outline // set in stored service-intentions entries; read it with outline
}

// MarshalJSON returns the HTTP API's representation: the content's fields together with the common ones.
func (e *Entry) MarshalJSON() ([]byte, error) {
	name, err := json.Marshal(e.Name)
	if err != nil {
		return nil, err
	}
	kind, err := json.Marshal(e.Kind)
	if err != nil {
		return nil, err
	}
	head := `{"Kind":` + string(kind)
	if e.Kind != Mesh {
		head += `,"Name":` + string(name)
	}
	text := e.Text
	if !strings.HasPrefix(text, "{") || !json.Valid([]byte(text)) { // Service never writes such an entry
		quoted, err := json.Marshal(text)
		if err != nil {
			return nil, err
		}
		text = `{"Text":` + string(quoted) + "}"
	}
	body := strings.TrimSuffix(strings.TrimPrefix(text, "{"), "}")
	if body != "" {
		body = "," + body
	}
	return fmt.Appendf(nil, `%s%s,"Hash":%d,"CreateIndex":%d,"ModifyIndex":%d}`, head, body, e.Hash, e.CreateIndex, e.ModifyIndex), nil
}

// Content decodes the entry into a pointer to the struct of its kind: see kinds.
func (e *Entry) Content() (Content, error) {
	c := newContent(e.Kind)
	if c == nil {
		return nil, unknownKind(e.Kind)
	}
	if err := json.Unmarshal([]byte(e.Text), c); err != nil {
		return nil, fmt.Errorf("configuration entry %s/%s: %w", e.Kind, e.Name, err)
	}
	return c, nil
}

// NewEntry encodes content as an entry, without validating it.
func NewEntry(kind, name string, c Content) (*Entry, error) {
	e := &Entry{Kind: kind, Name: name}
	return e, e.setContent(c)
}

// setContent sets Text, Hash and Mentions from c.
func (e *Entry) setContent(c Content) error {
	text, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("encode configuration entry %s/%s: %w", e.Kind, e.Name, err)
	}
	h := fnv.New64a()
	for _, part := range []string{e.Kind, e.Name, string(text)} {
		h.Write([]byte(part + "\x00"))
	}
	e.Text, e.Hash, e.Mentions = string(text), h.Sum64(), nil
	if m, ok := c.(interface{ mentions() []string }); ok {
		e.Mentions = lowerUnique(m.mentions())
	}
	return nil
}

// lowerUnique returns the non-empty names in lower case, without duplicates.
func lowerUnique(names []string) []string {
	var out []string
	seen := map[string]bool{"": true}
	for _, n := range names {
		if n = strings.ToLower(n); !seen[n] {
			seen[n] = true
			out = append(out, n)
		}
	}
	return out
}

// Entries is the table of config entries. Names are case-insensitive.
var Entries = state.NewTable("config-entries", (*Entry).Key,
	state.Index[Entry]{Name: "mentions", Keys: (*Entry).mentionKeys},
	state.Index[Entry]{Name: "destinations", Keys: state.One((*Entry).destinationKey), Unique: true},
	state.Index[Entry]{Name: "sources", Keys: (*Entry).sourceKeys, Distinct: true},
	state.Index[Entry]{Name: "intention-ids", Keys: (*Entry).idKeys},
).Track("id").Derive((*Entry).deriveOutline)

// Key returns the entry's key in the table.
func (e *Entry) Key() string { return key(e.Kind, e.Name) }

func key(kind, name string) string {
	if kind == "" || name == "" {
		return ""
	}
	return state.Key(kind, strings.ToLower(name))
}

// Tables lists the package's tables.
func Tables() []state.AnyTable { return []state.AnyTable{Entries} }

// Find returns an entry, or nil.
func Find(tx *state.Tx, kind, name string) *Entry { return Entries.Get(tx, key(kind, name)) }

// OrZero returns the value of an optional entry or field, or the zero value if p is nil.
func OrZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
