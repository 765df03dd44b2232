package logging

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"math"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// Hclog adapts logger for libraries that require hashicorp/go-hclog. Records are logged under the given module.
func Hclog(logger *slog.Logger, module string) hclog.Logger {
	return &hclogAdapter{root: logger, logger: logger.With(Module, module), name: module}
}

// hclogAdapter is an immutable hclog.Logger that uses the level of the underlying Logger.
type hclogAdapter struct {
	root   *slog.Logger // without the module and implied arguments
	logger *slog.Logger
	name   string
	args   []any
}

// Log writes a record.
func (b *hclogAdapter) Log(level hclog.Level, msg string, args ...any) {
	mapped := slogLevel(level)
	if !b.logger.Enabled(context.Background(), mapped) {
		return
	}
	b.logger.Log(context.Background(), mapped, msg, toAttrs(args)...)
}

// Trace logs at the trace level.
func (b *hclogAdapter) Trace(msg string, args ...any) { b.Log(hclog.Trace, msg, args...) }

// Debug logs at the debug level.
func (b *hclogAdapter) Debug(msg string, args ...any) { b.Log(hclog.Debug, msg, args...) }

// Info logs at the info level.
func (b *hclogAdapter) Info(msg string, args ...any) { b.Log(hclog.Info, msg, args...) }

// Warn logs at the warn level.
func (b *hclogAdapter) Warn(msg string, args ...any) { b.Log(hclog.Warn, msg, args...) }

// Error logs at the error level.
func (b *hclogAdapter) Error(msg string, args ...any) { b.Log(hclog.Error, msg, args...) }

// IsTrace reports whether the trace level is enabled.
func (b *hclogAdapter) IsTrace() bool { return b.enabled(hclog.Trace) }

// IsDebug reports whether the debug level is enabled.
func (b *hclogAdapter) IsDebug() bool { return b.enabled(hclog.Debug) }

// IsInfo reports whether the info level is enabled.
func (b *hclogAdapter) IsInfo() bool { return b.enabled(hclog.Info) }

// IsWarn reports whether the warn level is enabled.
func (b *hclogAdapter) IsWarn() bool { return b.enabled(hclog.Warn) }

// IsError reports whether the error level is enabled.
func (b *hclogAdapter) IsError() bool { return b.enabled(hclog.Error) }

func (b *hclogAdapter) enabled(level hclog.Level) bool {
	return b.logger.Enabled(context.Background(), slogLevel(level))
}

// ImpliedArgs returns the arguments passed to With.
func (b *hclogAdapter) ImpliedArgs() []any { return slices.Clone(b.args) }

// With returns a logger that adds keys and values to each record.
func (b *hclogAdapter) With(args ...any) hclog.Logger {
	return b.derive(b.name, append(slices.Clone(b.args), args...))
}

// Name returns the module.
func (b *hclogAdapter) Name() string { return b.name }

// Named returns a logger for a submodule.
func (b *hclogAdapter) Named(name string) hclog.Logger {
	if b.name != "" {
		name = b.name + "." + name
	}
	return b.derive(name, b.args)
}

// ResetNamed returns a logger for another module.
func (b *hclogAdapter) ResetNamed(name string) hclog.Logger { return b.derive(name, b.args) }

func (b *hclogAdapter) derive(name string, args []any) hclog.Logger {
	return &hclogAdapter{root: b.root, logger: b.root.With(Module, name).With(toAttrs(args)...), name: name, args: args}
}

// SetLevel does nothing, because the level is agent-wide.
func (b *hclogAdapter) SetLevel(hclog.Level) {}

// GetLevel returns the lowest enabled level.
func (b *hclogAdapter) GetLevel() hclog.Level {
	for _, level := range []hclog.Level{hclog.Trace, hclog.Debug, hclog.Info, hclog.Warn, hclog.Error} {
		if b.enabled(level) {
			return level
		}
	}
	return hclog.Off
}

// StandardLogger returns a log.Logger that writes to this logger.
func (b *hclogAdapter) StandardLogger(o *hclog.StandardLoggerOptions) *log.Logger {
	return log.New(b.StandardWriter(o), "", 0)
}

// StandardWriter returns a writer that logs each line, honoring a prefix such as "[WARN]" unless o forces a level.
func (b *hclogAdapter) StandardWriter(o *hclog.StandardLoggerOptions) io.Writer {
	if o != nil && o.ForceLevel != hclog.NoLevel {
		return forcedWriter{b, o.ForceLevel}
	}
	return Writer(b.logger, slog.LevelInfo)
}

// forcedWriter logs every line at one level, ignoring level prefixes.
type forcedWriter struct {
	logger *hclogAdapter
	level  hclog.Level
}

// Write logs one line.
func (w forcedWriter) Write(line []byte) (int, error) {
	_, text := cutLevel(line, slog.LevelInfo)
	w.logger.Log(w.level, string(text))
	return len(line), nil
}

// levelNever is lower than any level that can be enabled.
const levelNever = slog.Level(math.MinInt32)

func slogLevel(level hclog.Level) slog.Level {
	switch level {
	case hclog.Trace:
		return LevelTrace
	case hclog.Debug:
		return slog.LevelDebug
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Error:
		return slog.LevelError
	case hclog.Off:
		return levelNever
	}
	return slog.LevelInfo
}

// toAttrs converts key-value pairs to attributes. A trailing value gets the key hclog.MissingKey.
func toAttrs(args []any) []any {
	attrs := make([]any, 0, (len(args)+1)/2)
	for len(args) > 1 {
		key, ok := args[0].(string)
		if !ok {
			key = fmt.Sprint(args[0])
		}
		attrs = append(attrs, slog.Any(key, formatHclogValue(args[1])))
		args = args[2:]
	}
	if len(args) == 1 {
		attrs = append(attrs, slog.Any(hclog.MissingKey, formatHclogValue(args[0])))
	}
	return attrs
}

// formatHclogValue applies hclog's formatting types and returns other values unchanged.
func formatHclogValue(v any) any {
	switch v := v.(type) {
	case hclog.Hex:
		return fmt.Sprintf("0x%x", int(v))
	case hclog.Octal:
		return fmt.Sprintf("0%o", int(v))
	case hclog.Binary:
		return fmt.Sprintf("0b%b", int(v))
	case hclog.Quote:
		return fmt.Sprintf("%q", string(v))
	case hclog.Format:
		if len(v) > 0 {
			return fmt.Sprintf(fmt.Sprint(v[0]), v[1:]...)
		}
	}
	return v
}
