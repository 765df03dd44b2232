package textfile

import (
	"bytes"
	"io"
	"slices"
	"unicode/utf8"
)

// A Reader applies ToUTF8 to a stream, such as a request body. It allocates nothing for ASCII text. It may read other text to its
// end at once, so From must be limited in size.
type Reader struct {
	From   io.Reader
	Strict bool // also apply CheckUTF8

	started bool
	checked bool // From holds the converted rest of the text
	err     error
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.From.Read(p)
	marked := !r.started && mayHaveMark(p[:n])
	r.started = r.started || n > 0
	doubtful := r.Strict && !r.checked && !utf8.Valid(p[:n]) // the piece may only end within a character
	if !marked && !doubtful {
		return n, err
	}
	if err != nil && err != io.EOF {
		return 0, err
	}
	r.err = r.convertRest(p[:n], marked)
	return r.Read(p)
}

// convertRest replaces From with the checked text of piece and of all that follows it.
func (r *Reader) convertRest(piece []byte, marked bool) error {
	rest, err := io.ReadAll(r.From)
	text := slices.Concat(piece, rest)
	if err == nil && marked {
		text, err = ToUTF8(text)
	}
	if err == nil && r.Strict {
		err = CheckUTF8(text)
	}
	r.From, r.checked = bytes.NewReader(text), true
	return err
}
