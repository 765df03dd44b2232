package timeline

import (
	"slices"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
)

//msgp:shim catalog.List as:string using:string/catalog.List
//go:generate go tool msgp -o query_gen.go -tests=false -io=false

// ListQuery returns one page of events, newest first.
var ListQuery = rpc.Query[Request, Page]{Name: "HealthHistory.List", Feature: "health history"}

// The number of events on a page.
const (
	DefaultLimit = 100
	MaxLimit     = 1000
)

// A Request selects events. Empty fields match all events, and names are case-insensitive.
type Request struct {
	// Service also selects the node checks of the nodes that now run an instance of the service.
	Service                        string
	Node, ServiceID, CheckID, Type string
	// Filter is an expression on Event.
	Filter string
	// Latest selects only the event that gave each existing check its status.
	Latest bool
	// Failing restricts Latest to the checks that are critical or warning.
	Failing bool `msg:"Failing,omitempty"`
	// On restricts Latest with Service to the instances on these nodes.
	On catalog.List `msg:"On,omitempty"`
	// Limit is the size of the page. 0 means DefaultLimit, or with Latest no limit.
	Limit int
	// Cursor is Page.Next of the previous page, or 0.
	Cursor uint64
}

// An Event is a catalog.Change with the time and Raft index at which it happened. Its Output is shortened.
type Event struct {
	Index       uint64
	Time        string // RFC 3339
	Type        string
	Node        string
	ServiceID   string
	ServiceName string
	CheckID     string
	CheckName   string
	From        string
	To          string
	Output      string
}

// A Page is the result of ListQuery.
type Page struct {
	Events   []Event `msg:"Events,allownil"`
	Next     uint64  // cursor of the next page, or 0 if there is none
	NextTime string  // latest Time of the events on all further pages
	Filtered bool    // ACLs hide an event of the requested service or node, on any page
}

// FilteredByACLs reports whether ACLs hid any events.
func (p Page) FilteredByACLs() bool { return p.Filtered }

// Empty reports whether this is the last page, and has no events.
func (p Page) Empty() bool { return len(p.Events) == 0 && p.Next == 0 }

// Since returns the page without the events before a time. That time is no part of Request, so that requests for "the last hour"
// share one result.
func (p Page) Since(since time.Time) Page {
	tooOld := func(timestamp string) bool {
		t, err := time.Parse(time.RFC3339Nano, timestamp)
		return err == nil && t.Before(since)
	}
	if tooOld(p.NextTime) {
		p.Next, p.NextTime = 0, ""
	}
	if !since.IsZero() {
		p.Events = slices.DeleteFunc(slices.Clone(p.Events), func(e Event) bool { return tooOld(e.Time) })
	}
	return p
}
