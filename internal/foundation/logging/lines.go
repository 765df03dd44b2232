package logging

import (
	"bytes"
	"context"
	"io"
	"log"
	"log/slog"
)

// Writer returns a writer for libraries that log lines such as "[WARN] serf: text". Each line is logged at its bracketed level, or
// at fallback if it has none.
func Writer(logger *slog.Logger, fallback slog.Level) io.Writer { return lineWriter{logger, fallback} }

// Standard returns a log.Logger that writes to Writer.
func Standard(logger *slog.Logger, fallback slog.Level) *log.Logger {
	return log.New(Writer(logger, fallback), "", 0)
}

type lineWriter struct {
	logger   *slog.Logger
	fallback slog.Level
}

// Write logs one line.
func (w lineWriter) Write(line []byte) (int, error) {
	level, text := cutLevel(line, w.fallback)
	if w.logger.Enabled(context.Background(), level) {
		w.logger.Log(context.Background(), level, string(text))
	}
	return len(line), nil
}

// cutLevel splits a line into its bracketed level, or fallback, and the remaining text.
func cutLevel(line []byte, fallback slog.Level) (slog.Level, []byte) {
	line = bytes.TrimSpace(line)
	if len(line) == 0 || line[0] != '[' {
		return fallback, line
	}
	end := bytes.IndexByte(line, ']')
	if end < 0 {
		return fallback, line
	}
	level, err := ParseLevel(string(line[1:end]))
	if err != nil {
		return fallback, line
	}
	return level, bytes.TrimSpace(line[end+1:])
}
