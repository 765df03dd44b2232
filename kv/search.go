package kv

import (
	"bytes"
	"cmp"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
)

//msgp:ignore Searcher
//go:generate go tool msgp -o search_gen.go -tests=false -io=false

// SearchMethod searches key names and values. It is not a query, because its result depends on how fast the server is.
var SearchMethod = rpc.Method[Search, SearchResult]{Name: "KV.Search", AnyServer: true, Idempotent: true, ReadOnly: true,
	Barrier: rpc.OwnBarrier, Feature: "KV search"}

// The limits of a search.
const (
	DefaultSearchLimit = 100
	maxSearchLimit     = 1000
	maxSearchText      = 1024 // bytes
	searchTime         = time.Second
	excerptMargin      = 40 // characters on each side of a match
)

// Search requests the keys under Prefix whose name or value contains Text, ignoring letter case.
type Search struct {
	Prefix, Text string
	After        string // continue after this key
	Limit        int    // of matches
	state.ReadOptions
}

// A SearchResult is one page of matches, sorted by key.
type SearchResult struct {
	Matches  []Match `msg:"Matches,allownil"`
	Next     string  // if a limit ended the search, the After that continues it
	Filtered bool    `json:"-"` // ACLs hid a key, whether it matches or not
}

// A Match is a key whose name or value contains the text.
type Match struct {
	Key     string
	InName  bool
	Line    int    // of the first match in the value, from 1; 0 if there is none
	Excerpt string // the part of that line around the match
}

// A Searcher serves SearchMethod.
type Searcher struct {
	log       state.Log
	timeLimit time.Duration
}

// NewSearcher returns a Searcher that reads from log.
func NewSearcher(log state.Log) *Searcher {
	return &Searcher{log: log, timeLimit: searchTime}
}

// Search serves SearchMethod. It needs the permissions of a recursive read.
func (s *Searcher) Search(ctx context.Context, az acl.Authorizer, q *Search) (SearchResult, error) {
	if _, err := s.log.ReadBarrier(ctx, q.ReadOptions); err != nil {
		return SearchResult{}, err
	}
	return scan.Value(ctx, s.log.DB(), az, func(tx *state.Tx) (SearchResult, error) {
		if err := cmp.Or(acl.Current(az), authorizeList(az, q.Prefix), q.validate()); err != nil {
			return SearchResult{}, err
		}
		return q.run(tx, az, time.Now().Add(s.timeLimit)), nil
	})
}

func (q *Search) validate() error {
	switch {
	case q.Text == "":
		return rpc.Errorf(rpc.Invalid, "Missing search text")
	case len(q.Text) > maxSearchText || !utf8.ValidString(q.Text):
		return rpc.Errorf(rpc.Invalid, "The search text must be valid UTF-8 of at most %d bytes", maxSearchText)
	case q.Limit < 1 || q.Limit > maxSearchLimit:
		return rpc.Errorf(rpc.Invalid, "Invalid limit %d: use 1 to %d", q.Limit, maxSearchLimit)
	}
	return nil
}

// run searches until the limit or the deadline. It stops only after a readable key, so that Next never names a hidden one.
func (q *Search) run(tx *state.Tx, az acl.Authorizer, deadline time.Time) SearchResult {
	var result SearchResult
	text := strings.ToLower(q.Text)
	var previous, last string // the previous readable key, and the last one that Next can carry
	for e := range Entries.From(tx, max(q.Prefix, q.After+"\x00")) {
		if !strings.HasPrefix(e.Key, q.Prefix) {
			break
		}
		if !az.Allow(acl.Key, e.Key, acl.Read) {
			result.Filtered = true
			continue
		}
		m, found := e.match(text)
		waited, _ := tx.Work().Waited() // time in the queue extends the deadline
		if last == previous && last != "" && (found && len(result.Matches) >= q.Limit || !time.Now().Before(deadline.Add(waited))) {
			result.Next = last
			break
		}
		if found {
			result.Matches = append(result.Matches, m)
		}
		if previous = e.Key; utf8.ValidString(e.Key) { // JSON would change any other name, and the search would continue elsewhere
			last = e.Key
		}
	}
	return result
}

// match looks for lower-case text in the entry.
func (e *Entry) match(text string) (m Match, found bool) {
	m = Match{Key: e.Key, InName: strings.Contains(strings.ToLower(e.Key), text)}
	before, _, inValue := bytes.Cut(bytes.ToLower(e.Value), []byte(text))
	if inValue {
		// ToLower can change the length of a character, so positions are counted in characters.
		m.Line = 1 + bytes.Count(before, []byte("\n"))
		m.Excerpt = excerpt(e.Value, utf8.RuneCount(before), utf8.RuneCountInString(text))
	}
	return m, m.InName || inValue
}

// excerpt returns length characters of a value from position start, with a margin on each side that ends at a line break.
func excerpt(value []byte, start, length int) string {
	var out []rune
	position := 0
	for _, r := range string(value) {
		switch {
		case position >= start+length && (r == '\n' || position == start+length+excerptMargin):
			return strings.TrimSpace(string(out))
		case position < start && r == '\n':
			out = out[:0]
		case position >= start-excerptMargin:
			out = append(out, r)
		}
		position++
	}
	return strings.TrimSpace(string(out))
}
