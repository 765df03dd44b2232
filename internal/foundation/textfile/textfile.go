// Package textfile reads the text files that users supply: configuration, definitions, policies, tokens and certificates.
// It accepts them as Windows editors and PowerShell save them. Opaque data, such as a KV value, must not go through it.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"unicode/utf16"
)

// Read returns the content of the file at path, converted by Decode. Errors name the file.
func Read(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return text, nil
}

// ReadAll reads r to its end and converts the content with Decode.
func ReadAll(r io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	return Decode(raw)
}

// Decode converts raw to UTF-8 with LF line endings and no byte order mark. UTF-16 is recognized by its byte order mark or
// by a first character in ASCII. Malformed UTF-16 is an error: a replacement character could change a rule or a secret.
func Decode(raw []byte) ([]byte, error) {
	if bytes.HasPrefix(raw, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(raw, []byte("\x00\x00\xfe\xff")) {
		return nil, errors.New("UTF-32 is not supported: save the file as UTF-8")
	}
	if order := utf16Order(raw); order != nil {
		var err error
		if raw, err = fromUTF16(raw, order); err != nil {
			return nil, err
		}
	}
	raw = bytes.TrimPrefix(raw, []byte("\ufeff"))
	return bytes.ReplaceAll(raw, []byte("\r\n"), []byte("\n")), nil
}

// utf16Order returns the byte order of UTF-16 text, and nil for other text.
func utf16Order(raw []byte) binary.ByteOrder {
	if len(raw) < 2 {
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if first := order.Uint16(raw); first == 0xfeff || first > 0 && first < 0x80 {
			return order
		}
	}
	return nil
}

func fromUTF16(raw []byte, order binary.ByteOrder) ([]byte, error) {
	if len(raw)%2 != 0 {
		return nil, errors.New("invalid UTF-16 (odd number of bytes): save the file as UTF-8")
	}
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = order.Uint16(raw[2*i:])
	}
	runes := utf16.Decode(units)
	if !slices.Equal(utf16.Encode(runes), units) {
		return nil, errors.New("invalid UTF-16 (unpaired surrogate): save the file as UTF-8")
	}
	return []byte(string(runes)), nil
}
