package config

import (
	"slices"
	"strings"
)

// WidenedPrefixes returns the prefixes that were written like a pattern or without their first slash, as they were written.
// Each covers the prefix that it means.
func (c *Config) WidenedPrefixes() []string {
	return slices.Concat(c.HTTP.Widened, c.Replicate.Widened, c.Telemetry.Widened)
}

// meantPrefix returns the prefix that a setting stands for: a * at its end matches any text, as the end of a prefix does. It
// returns false if the setting has a wildcard that no prefix can stand for. That includes .*, whose dot may or may not be literal.
func meantPrefix(written string) (prefix string, ok bool) {
	prefix = strings.TrimRight(written, "*")
	return prefix, !strings.Contains(prefix, "*") && (prefix == written || !strings.HasSuffix(prefix, "."))
}

const unclearPrefixText = "must be a prefix, in which only a last * is a wildcard: list each prefix that it stands for, without a *"
