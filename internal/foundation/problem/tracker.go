package problem

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"golang.org/x/time/rate"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/shorten"
)

const (
	defaultAfter   = 15 * time.Second
	defaultExpires = 5 * time.Minute

	maxSubjects     = 16 // for each kind; further ones are recorded once there is room
	maxSubjectBytes = 256
	maxErrorBytes   = 2048
)

// A Tracker holds the problems of one agent. It is safe for concurrent use, and a nil Tracker ignores reports.
type Tracker struct {
	log    *slog.Logger
	kinds  []*state
	byCode map[Code]*state

	mu      sync.Mutex // guards stopped, the states and their entries
	stopped bool
}

// state holds the problems of one kind.
type state struct {
	Kind
	failing atomic.Bool // entries is not empty; spares a success the mutex
	entries []*entry    // oldest first
	seen    bool        // it has been persistent

	loggedAt time.Time           // of the last failure in the log
	variants *ratelimit.Throttle // by variantOf
	ownLines *rate.Limiter       // of all variants together, because peers can cause any number of them
}

type entry struct {
	key, subject, err string
	advice            string // replaces that of the kind, unless it is empty
	since, last       time.Time
	count             uint64
	expiry            *time.Timer
	logged            string // the variant of its last line, or "" if the log needs no recovery
}

// A failure holds the arguments of Report or Refuse.
type failure struct {
	key, subject string // failures with the same key share an entry
	err          error
	details      []any
}

// NewTracker returns a Tracker for the given kinds, which ignores other codes. The caller must call Stop.
func NewTracker(log *slog.Logger, kinds []Kind) *Tracker {
	t := &Tracker{log: log, byCode: map[Code]*state{}}
	for _, k := range kinds {
		k.After, k.Expires = cmp.Or(k.After, defaultAfter), cmp.Or(k.Expires, defaultExpires)
		k.Level, k.Repeat = cmp.Or(k.Level, slog.LevelWarn), cmp.Or(k.Repeat, logInterval)
		s := &state{Kind: k, variants: ratelimit.NewThrottle(logInterval)}
		s.ownLines = rate.NewLimiter(rate.Every(logInterval/maxSubjects), 2*maxSubjects)
		t.kinds, t.byCode[k.Code] = append(t.kinds, s), s
	}
	return t
}

// Stop discards all problems without logging, and ignores later reports.
func (t *Tracker) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	for _, s := range t.kinds {
		s.remove(func(*entry) bool { return true })
	}
}

// Report records the result of a loop's attempt. The subject names the party, if the loop has several, or is empty. A nil error
// ends that subject's problem, and is cheap. A canceled attempt has no result, and is ignored.
// details are further keys and values for the log line of a failure.
func (t *Tracker) Report(code Code, subject string, err error, details ...any) {
	key := shorten.Text(subject, maxSubjectBytes)
	if err == nil {
		t.end(code, func(e *entry) bool { return e.key == key })
	} else if !errors.Is(err, context.Canceled) {
		t.fail(code, failure{key: key, subject: subject, err: err, details: details})
	}
}

// Refuse records that a listener refused a peer. All peers share one problem, which names the last of them.
func (t *Tracker) Refuse(code Code, peer string, err error) {
	t.fail(code, failure{subject: peer, err: err})
}

// Forget ends all problems of a kind, as when its loop stops with the leader's term.
func (t *Tracker) Forget(code Code) { t.end(code, func(*entry) bool { return true }) }

func (t *Tracker) state(code Code) *state {
	if t == nil {
		return nil
	}
	return t.byCode[code]
}

func (t *Tracker) fail(code Code, f failure) {
	s := t.state(code)
	if s == nil {
		return
	}
	subject := shorten.Text(Redact(f.subject), maxSubjectBytes)
	text := shorten.WithEllipsis(Redact(f.err.Error()), maxErrorBytes)
	if p, due := t.record(s, f, subject, text); due {
		t.logFailure(s, p, f.details)
	}
}

// record adds a failure, and returns the problem if a log line is due.
func (t *Tracker) record(s *state, f failure, subject, text string) (_ Problem, due bool) {
	key, advice := f.key, adviceOf(f.err)
	variant := variantOf(key, subject, text)
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	i := slices.IndexFunc(s.entries, func(e *entry) bool { return e.key == key })
	if t.stopped {
		return Problem{}, false
	}
	if i < 0 && len(s.entries) >= maxSubjects { // the log is the only trace of this subject
		if s.Quiet || !s.admit(variant) {
			return Problem{}, false
		}
		return t.describe(s, &entry{subject: subject, err: text, count: 1}), true
	}
	if i < 0 {
		expire := func() { t.end(s.Code, func(e *entry) bool { return time.Since(e.last) >= s.Expires }) }
		i, s.entries = len(s.entries), append(s.entries, &entry{key: strings.Clone(key), since: now, expiry: time.AfterFunc(s.Expires, expire)})
		s.failing.Store(true)
	}
	e := s.entries[i]
	e.subject, e.err, e.last, e.count = strings.Clone(subject), text, now, e.count+1
	e.advice = advice
	e.expiry.Reset(s.Expires)
	if !t.lineIsDue(s, e, variant) {
		return Problem{}, false
	}
	s.loggedAt = now
	e.logged = variant
	return t.describe(s, e), true
}

func (t *Tracker) end(code Code, ended func(*entry) bool) {
	s := t.state(code)
	if s == nil || !s.failing.Load() {
		return
	}
	t.mu.Lock()
	var recovered []Problem
	for _, e := range s.remove(ended) {
		if e.logged != "" {
			recovered = append(recovered, t.describe(s, e))
		}
	}
	t.mu.Unlock()
	for _, p := range recovered {
		t.logRecovery(p)
	}
}

func (s *state) remove(ended func(*entry) bool) (removed []*entry) {
	s.entries = slices.DeleteFunc(s.entries, func(e *entry) bool {
		if !ended(e) {
			return false
		}
		e.expiry.Stop()
		removed = append(removed, e)
		return true
	})
	s.failing.Store(len(s.entries) > 0)
	return removed
}

func (s *state) persists(e *entry) bool { return e.last.Sub(e.since) >= s.After }

// cause returns the first problem that explains those of s, or "".
func (t *Tracker) cause(s *state) Code {
	for _, code := range s.Causes {
		if t.byCode[code].failing.Load() {
			return code
		}
	}
	return ""
}

func (t *Tracker) describe(s *state, e *entry) Problem {
	return Problem{Code: s.Code, Summary: s.Summary, Subject: oneLine(e.subject), Error: oneLine(e.err), Advice: cmp.Or(e.advice, s.Advice),
		Since: e.since, Last: e.last, Count: e.count, Persistent: s.persists(e), NeedsAction: s.NeedsAction, CausedBy: t.cause(s)}
}

// oneLine replaces each run of spaces and unprintable characters with a space, so that a peer can neither add lines nor control a terminal.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(strings.ToValidUTF8(text, "?"), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
}

// List returns all problems, also those that are not persistent yet. Each precedes those that it causes. The kinds that need action come
// first, because an outage also causes others, such as a failed join. The result is never nil.
func (t *Tracker) List() []Problem {
	t.mu.Lock()
	defer t.mu.Unlock()
	urgent, others := []Problem{}, []Problem{}
	for _, s := range t.kinds {
		for _, e := range s.entries {
			if s.NeedsAction {
				urgent = append(urgent, t.describe(s, e))
			} else {
				others = append(others, t.describe(s, e))
			}
		}
	}
	return append(urgent, others...)
}

// LastError returns the error of a kind's oldest problem, or "" if it has none. Unlike List, it keeps line breaks and runs of spaces.
func (t *Tracker) LastError(code Code) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if entries := t.byCode[code].entries; len(entries) > 0 {
		return entries[0].err
	}
	return ""
}

// Gauges passes emit the number of each kind's persistent problems that no other explains. It omits kinds that have never had
// one, and reports 0 for the others, because statsd keeps a gauge's last value. emit must not use the Tracker.
func (t *Tracker) Gauges(emit func(k Kind, problems int)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.kinds {
		n := 0
		for _, e := range s.entries {
			if s.persists(e) && t.cause(s) == "" {
				n++
			}
		}
		if s.seen = s.seen || n > 0; s.seen {
			emit(s.Kind, n)
		}
	}
}
