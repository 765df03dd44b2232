package problem

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/ratelimit"
)

// A Failure is a loop's failed attempt or a listener's refusal, with the rate limit of its log line.
type Failure struct {
	Code    Code
	Subject string // as for Report
	Peer    string // as for Refuse, instead of Subject
	Err     error  // not nil

	// Every is a constant: the minimum time between lines with the same Code, Subject and Key, even if a success lies between them.
	// Zero logs each failure.
	Every time.Duration
	Key   string
}

// Warn records a failure, and logs it with Code.LogWarning unless its rate limit forbids that. A nil Tracker logs every failure.
func (t *Tracker) Warn(log *slog.Logger, f Failure, message string, attrs ...any) {
	if f.Peer != "" {
		t.Refuse(f.Code, f.Peer, f.Err)
	} else {
		t.Report(f.Code, f.Subject, f.Err)
	}
	if s := t.state(f.Code); s == nil || f.Every == 0 || t.throttle(s, f.Every).Allow(f.Subject+"\x00"+f.Key) {
		f.Code.LogWarning(log, message, attrs...)
	}
}

func (t *Tracker) throttle(s *state, interval time.Duration) *ratelimit.Throttle {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.throttles[interval] == nil {
		s.throttles[interval] = ratelimit.NewThrottle(interval)
	}
	return s.throttles[interval]
}

// LogWarning is Log at the warning level.
func (c Code) LogWarning(log *slog.Logger, message string, attrs ...any) {
	c.Log(log, slog.LevelWarn, message, attrs...)
}

// LogError is Log at the error level.
func (c Code) LogError(log *slog.Logger, message string, attrs ...any) {
	c.Log(log, slog.LevelError, message, attrs...)
}

// Log writes a line that ends with the code, and records nothing. It applies Redact to the strings and errors in attrs.
func (c Code) Log(log *slog.Logger, level slog.Level, message string, attrs ...any) {
	attrs = slices.Concat(attrs, []any{Attribute, string(c)})
	for i, attr := range attrs {
		switch value := attr.(type) {
		case string:
			attrs[i] = Redact(value)
		case error:
			attrs[i] = Redact(value.Error())
		}
	}
	log.Log(context.Background(), level, message, attrs...)
}

var (
	urlUserInfo = regexp.MustCompile(`://[^\s/?"]*@`)
	// A query ends at the closing quote, or else before a space and the punctuation that precedes it.
	urlQuery = regexp.MustCompile(`("[\w+.-]+://[^\s?"]*)\?(?:\\"[^\s:]|[^"])*|(://[^\s?"]*)\?\S*[^\s:,;)\]]`)
)

// Redact omits the query and the user info of each URL in text, because they can hold a key.
func Redact(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	return urlQuery.ReplaceAllString(urlUserInfo.ReplaceAllString(text, "://"), "$1$2")
}
