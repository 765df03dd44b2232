// Package userevent encodes and filters user events and buffers those that this agent has received. The caller supplies
// the broadcast transport and the local services.
package userevent

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"lictor/internal/foundation/inputlimit"
)

//go:generate go tool msgp -o userevent_gen.go -tests=false -io=false

// An Event is a user event. Its msg tags define the RPC format.
type Event struct {
	ID            string `msg:"i"` // a UUID
	Name          string `msg:"n"`
	Payload       []byte `msg:"p,omitempty"`
	NodeFilter    string `msg:"f,omitempty"` // regular expression for node names; "" matches all
	ServiceFilter string `msg:"s,omitempty"` // regular expression for service names
	TagFilter     string `msg:"t,omitempty"` // regular expression for the tags of matching services
	Version       int    `msg:"v"`
	LTime         uint64 `msg:"-"` // Lamport time, set on receipt
}

// version is the event format version.
const version = 1

// Consul-compatible error texts.
const (
	textTagWithoutService = "Cannot provide tag filter without service filter"
	textFilter            = "Invalid %s filter: %w"
	textBroadcast         = "error broadcasting event: %w"
)

// Exec is the name of the internal events of `lictor exec`. Event lists omit them.
const Exec = "_rexec"

// prefix precedes the name of a user event in gossip.
const prefix = "consul:event:"

// decodeGossip returns nil for gossip events that are not user events.
func decodeGossip(name string, payload []byte) (*Event, error) {
	if strings.HasPrefix(name, prefix) {
		return Decode(payload)
	}
	return nil, nil
}

// Index returns the blocking query index of an event list that ends with e. Consul's clients derive the same value from the ID.
func (e *Event) Index() uint64 {
	id, err := parseID(e.ID)
	if err != nil {
		return 1
	}
	return max(1, binary.BigEndian.Uint64(id[:8])^binary.BigEndian.Uint64(id[8:]))
}

func parseID(id string) ([16]byte, error) {
	var b [16]byte
	if len(id) != 36 || id[8] != '-' || id[13] != '-' || id[18] != '-' || id[23] != '-' {
		return b, fmt.Errorf("%q is not a UUID", id)
	}
	_, err := hex.Decode(b[:], []byte(strings.ReplaceAll(id, "-", "")))
	return b, err
}

// filters holds an event's compiled filters. A nil filter matches everything.
type filters struct{ node, service, tag *regexp.Regexp }

func (e *Event) filters() (filters, error) {
	var f filters
	for _, x := range []struct {
		name, expression string
		into             **regexp.Regexp
	}{{"node", e.NodeFilter, &f.node}, {"service", e.ServiceFilter, &f.service}, {"tag", e.TagFilter, &f.tag}} {
		if x.expression == "" {
			continue
		}
		if err := inputlimit.CheckRegexp(x.expression); err != nil {
			return f, fmt.Errorf(textFilter, x.name, err)
		}
		compiled, err := inputlimit.CompileRegexp(x.expression)
		if err != nil {
			return f, fmt.Errorf(textFilter, x.name, err)
		}
		*x.into = compiled
	}
	return f, nil
}

// A Target is an agent that receives events. Services iterates over the names and tags of its local services.
type Target struct {
	Node     string
	Services func(yield func(name string, tags []string) bool)
}

// match reports whether the filters select t.
func (f filters) match(t Target) bool {
	if f.node != nil && !f.node.MatchString(t.Node) {
		return false
	}
	if f.service == nil {
		return true
	}
	for name, tags := range t.Services {
		if f.service.MatchString(name) && f.matchTags(tags) {
			return true
		}
	}
	return false
}

func (f filters) matchTags(tags []string) bool {
	if f.tag == nil {
		return true
	}
	for _, t := range tags {
		if f.tag.MatchString(t) {
			return true
		}
	}
	return false
}
