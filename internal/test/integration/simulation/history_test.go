package simulation

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"lictor/catalog/timeline"
)

// An action is what an event does to a register. A register is anything with one value: a key, a lock, a policy, a token or a
// service's port. "" means that it does not exist.
type action string

const (
	read    action = "read"
	write   action = "write"
	swap    action = "swap"    // replaces from with value
	release action = "release" // clears the register if it holds from
	save    action = "save"    // takes a snapshot of the datacenter
	restore action = "restore"
	lookup  action = "lookup" // of a service that is always healthy, or of the health history; value is the size of the result
	inject  action = "fault"
	remark  action = "remark" // what a client did or saw, for the reader of a saved history
)

type outcome string

const (
	succeeded outcome = "ok"
	rejected  outcome = "rejected" // certainly had no effect
	unknown   outcome = "unknown"  // may take effect at any later time
)

// An event is one request and its response, or a fault.
type event struct {
	action      action
	dc, key     string // the register; dc is a node's name for that agent's local state
	from, value string
	index       uint64 // ModifyIndex of a key that was read
	query       string // the request of a read, without its mode
	mode        string // of a read; "" is the default mode
	outcome     outcome
	process     *process
	health      []timeline.Event // of a lookup in the health history

	call, done int64 // logical times, because many events share an instant of fake time
	at, took   time.Duration
}

func isFault(e event) bool { return e.action == inject }

func (e event) register() string { return e.dc + "/" + e.key }

func (e event) hasUniqueValue() bool { return e.value != "" && e.value != granted }

func (e event) linearizable() bool { return e.action != read || e.mode == "" || e.mode == "consistent" }

func (e event) String() string {
	if isFault(e) || e.action == remark {
		return fmt.Sprintf("%8.3fs %s", e.at.Seconds(), e.value)
	}
	text := fmt.Sprintf("%8.3fs +%.3fs %s %s %s", e.at.Seconds(), e.took.Seconds(), e.process.node.Name, e.action, e.register())
	if e.from != "" {
		text += fmt.Sprintf(" from %q", e.from)
	}
	if e.action == read || e.action == lookup {
		return fmt.Sprintf("%s = %q index %d, %s mode, %s", text, e.value, e.index, cmp.Or(e.mode, "default"), e.query)
	}
	return fmt.Sprintf("%s to %q: %s", text, e.value, e.outcome)
}

// A history records all writes and faults, and the reads that succeeded.
type history struct {
	start     time.Time
	clock     atomic.Int64
	lastFault atomic.Int64 // as a time.Duration since start
	mu        sync.Mutex   // guards events
	events    []event
}

// begin stamps an event before its request is sent.
func (h *history) begin(p *process, e event) event {
	e.process, e.call, e.at = p, h.clock.Add(1), time.Since(h.start)
	return e
}

// end records an event after its response has arrived.
func (h *history) end(e event, o outcome) {
	e.outcome, e.done, e.took = o, h.clock.Add(1), time.Since(h.start)-e.at
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, e)
}

func (h *history) sinceLastFault() time.Duration {
	return time.Since(h.start) - time.Duration(h.lastFault.Load())
}

// note records that a fault begins or ends.
func (h *history) note(format string, args ...any) {
	h.lastFault.Store(int64(time.Since(h.start)))
	h.end(h.begin(nil, event{action: inject, value: fmt.Sprintf(format, args...)}), succeeded)
}

func (h *history) remark(format string, args ...any) {
	h.end(h.begin(nil, event{action: remark, value: fmt.Sprintf(format, args...)}), succeeded)
}

// where returns the matching events in the order of their calls.
func (h *history) where(match func(event) bool) []event {
	h.mu.Lock()
	defer h.mu.Unlock()
	events := filter(h.events, match)
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.call, b.call) })
	return events
}

func (h *history) all() []event { return h.where(func(event) bool { return true }) }

// save writes the whole history to a directory and says where it is.
func (h *history) save(dir string) string {
	events, path := h.all(), filepath.Join(dir, "history.txt")
	if err := cmp.Or(os.MkdirAll(dir, 0o700), os.WriteFile(path, []byte(excerpt(events, len(events))), 0o600)); err != nil {
		return fmt.Sprint("failed to save the history: ", err)
	}
	return "full history: " + path
}

func filter(events []event, match func(event) bool) (matches []event) {
	for _, e := range events {
		if match(e) {
			matches = append(matches, e)
		}
	}
	return matches
}

// excerpt formats the last events.
func excerpt(events []event, limit int) string {
	var lines []string
	for _, e := range events[max(0, len(events)-limit):] {
		lines = append(lines, e.String())
	}
	return strings.Join(lines, "\n")
}

// violation describes a wrong response, with the writes to its register that led up to it.
func violation(events []event, wrong event, format string, args ...any) error {
	writes := filter(events, func(e event) bool {
		return e.action != read && e.action != lookup && e.action != remark && e.dc == wrong.dc && (e.key == wrong.key || e.key == "") && e.call < wrong.done
	})
	return fmt.Errorf("%s\n%s\nlast writes:\n%s", fmt.Sprintf(format, args...), wrong, excerpt(writes, 8))
}
