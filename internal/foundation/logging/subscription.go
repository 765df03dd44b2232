package logging

import (
	"log/slog"
	"slices"
)

// subscriptionBuffer is the number of lines buffered per subscriber.
const subscriptionBuffer = 512

// Subscription is a live stream of log lines with its own level.
type Subscription struct {
	logger *Logger
	level  slog.Level
	json   bool
	lines  chan []byte
}

// Subscribe streams lines at or above level as text or JSON, regardless of the configured level and format. A slow subscriber loses
// lines and never blocks logging. The caller must call Close.
func (l *Logger) Subscribe(level slog.Level, json bool) *Subscription {
	s := &Subscription{logger: l, level: level, json: json, lines: make(chan []byte, subscriptionBuffer)}
	l.subscribersMu.Lock()
	defer l.subscribersMu.Unlock()
	subscribers := append(slices.Clone(*l.subscribers.Load()), s)
	l.subscribers.Store(&subscribers)
	l.updateMinLevel()
	return s
}

// Lines returns the channel of newline-terminated lines. It is never closed. The receiver must not modify the bytes.
func (s *Subscription) Lines() <-chan []byte { return s.lines }

// Close ends the subscription. It is idempotent.
func (s *Subscription) Close() {
	l := s.logger
	l.subscribersMu.Lock()
	defer l.subscribersMu.Unlock()
	subscribers := slices.DeleteFunc(slices.Clone(*l.subscribers.Load()), func(other *Subscription) bool { return other == s })
	l.subscribers.Store(&subscribers)
	l.updateMinLevel()
}

func (s *Subscription) offer(line []byte) {
	select {
	case s.lines <- line:
	default:
	}
}
