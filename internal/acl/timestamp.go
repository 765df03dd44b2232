package acl

import (
	"encoding/json"
	"time"
)

//go:generate go tool msgp -o timestamp_gen.go -tests=false -io=false

// A Timestamp is Unix time in nanoseconds; 0 means unset. Its JSON is an RFC 3339 string.
type Timestamp int64

// TimestampOf converts t, mapping the zero time to 0. Times before 1678 or after 2261 are clamped.
func TimestampOf(t time.Time) Timestamp {
	switch {
	case t.IsZero():
		return 0
	case t.Year() < 1678:
		return -1 << 63
	case t.Year() > 2261:
		return 1<<63 - 1
	}
	return Timestamp(t.UnixNano())
}

// Time converts the timestamp to UTC, mapping 0 to the zero time.
func (m Timestamp) Time() time.Time {
	if m == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(m)).UTC()
}

// MarshalJSON implements json.Marshaler.
func (m Timestamp) MarshalJSON() ([]byte, error) { return m.Time().MarshalJSON() }

// UnmarshalJSON implements json.Unmarshaler.
func (m *Timestamp) UnmarshalJSON(b []byte) error {
	var t time.Time
	if err := json.Unmarshal(b, &t); err != nil {
		return err
	}
	*m = TimestampOf(t)
	return nil
}
