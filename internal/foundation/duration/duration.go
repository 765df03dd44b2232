// Package duration parses the durations that users write.
package duration

import (
	"fmt"
	"time"
)

// Parse is time.ParseDuration with an error that says what is expected.
func Parse(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("invalid duration %.64q: use a number with the unit ms, s, m or h, such as 90s or 720h", text)
	}
	return d, nil
}
