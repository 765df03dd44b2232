package logging

import (
	"context"
	"log/slog"
	"slices"
	"time"
)

// Module is the attribute key for the name of the logging component, such as "agent.http". The text format prints it before the
// message. The last value set on a logger wins.
const Module = "module"

// handler is an immutable slog.Handler that writes to a Logger.
type handler struct {
	logger *Logger
	module string
	group  string // key prefix: the names of the open groups, each followed by a dot
	attrs  []field
}

// field is an attribute with its groups flattened into the key.
type field struct {
	key   string
	value slog.Value
}

// record is one log entry.
type record struct {
	time    time.Time
	level   slog.Level
	message string
	module  string
	fields  []field
}

// Enabled reports whether the level is enabled for the outputs or any subscriber.
func (h *handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.logger.enabled(ctx, level)
}

// Handle writes one record. It never fails, because the outputs report their own errors.
func (h *handler) Handle(_ context.Context, r slog.Record) error {
	line := record{time: r.Time, level: r.Level, message: r.Message, module: h.module, fields: h.attrs}
	if r.NumAttrs() > 0 {
		line.fields = make([]field, len(h.attrs), len(h.attrs)+r.NumAttrs())
		copy(line.fields, h.attrs)
		r.Attrs(func(a slog.Attr) bool {
			line.fields = flatten(line.fields, h.group, a, &line.module)
			return true
		})
	}
	h.logger.write(&line, nil)
	return nil
}

// WithAttrs returns a handler that adds attributes to each record.
func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clone := *h
	clone.attrs = slices.Clone(h.attrs)
	for _, a := range attrs {
		clone.attrs = flatten(clone.attrs, h.group, a, &clone.module)
	}
	return &clone
}

// WithGroup returns a handler that prefixes the keys of later attributes with name and a dot.
func (h *handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	inner := *h
	inner.group += name + "."
	return &inner
}

// flatten appends an attribute, or the members of a group, to fields. It stores a Module attribute in *module instead.
func flatten(fields []field, group string, a slog.Attr, module *string) []field {
	value := a.Value.Resolve()
	switch {
	case value.Kind() == slog.KindGroup:
		if a.Key != "" {
			group += a.Key + "."
		}
		for _, inner := range value.Group() {
			fields = flatten(fields, group, inner, module)
		}
		return fields
	case a.Key == "" && value.Any() == nil:
		return fields
	case group == "" && a.Key == Module && value.Kind() == slog.KindString:
		*module = value.String()
		return fields
	}
	return append(fields, field{group + a.Key, value})
}
