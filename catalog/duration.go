package catalog

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"lictor/internal/foundation/duration"
)

// Duration is a time.Duration with Consul's JSON encoding: it decodes from a string such as "10s" or a number of nanoseconds, and
// encodes as a string.
type Duration time.Duration

// String formats the duration like time.Duration, such as "1m30s".
func (d Duration) String() string { return time.Duration(d).String() }

// MarshalJSON encodes the duration as a string.
func (d Duration) MarshalJSON() ([]byte, error) {
	return strconv.AppendQuote(nil, time.Duration(d).String()), nil
}

// UnmarshalJSON accepts a duration string, an empty string (zero) or a number of nanoseconds.
func (d *Duration) UnmarshalJSON(b []byte) error {
	if n, err := strconv.ParseInt(string(b), 10, 64); err == nil { // a float64 would overflow for the longest durations
		*d = Duration(n)
		return nil
	}
	var v any
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		return d.UnmarshalText([]byte(v))
	case float64:
		*d = Duration(v)
		return nil
	}
	return fmt.Errorf("duration must be a string such as \"10s\" or a number of nanoseconds, not %s", b)
}

// UnmarshalText parses the format of time.ParseDuration. Empty text means zero.
func (d *Duration) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*d = 0
		return nil
	}
	v, err := duration.Parse(string(text))
	if err != nil {
		return err
	}
	*d = Duration(v)
	return nil
}
