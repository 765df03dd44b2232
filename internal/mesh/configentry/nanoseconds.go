package configentry

import "lictor/catalog"

// Nanoseconds is a duration that decodes from a string such as "10s" or a number, and encodes as a number, because clients expect a
// number for most durations in entries.
type Nanoseconds int64

// UnmarshalJSON accepts a duration string or a number.
func (n *Nanoseconds) UnmarshalJSON(b []byte) error { return (*catalog.Duration)(n).UnmarshalJSON(b) }
