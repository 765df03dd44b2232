package httpapi

import (
	"errors"

	"lictor/catalog"
)

var errEmptyDuration = errors.New(`invalid duration ""`)

// A nonEmptyDuration decodes like catalog.Duration, but rejects "". It is for fields whose default is not zero, where an unset
// variable in a script would otherwise turn a safeguard off.
type nonEmptyDuration catalog.Duration

// UnmarshalJSON implements json.Unmarshaler.
func (d *nonEmptyDuration) UnmarshalJSON(b []byte) error {
	if string(b) == `""` {
		return errEmptyDuration
	}
	return (*catalog.Duration)(d).UnmarshalJSON(b)
}
