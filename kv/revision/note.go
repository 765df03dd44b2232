package revision

import (
	"strings"

	"lictor/internal/foundation/shorten"
)

// MaxNote limits the author and the note of a revision, in bytes.
const MaxNote = 256

// Shorten cuts an author or note to MaxNote bytes of valid UTF-8.
func Shorten(text string) string { return strings.ToValidUTF8(shorten.Text(text, MaxNote), "") }
