package cli

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"lictor/internal/foundation/textfile"
)

// ReadText reads a text file, or standard input if the name is "-".
func (c *Console) ReadText(file string) (string, error) {
	if file == "-" {
		text, err := textfile.ReadAll(c.In)
		if err != nil {
			return "", fmt.Errorf("Failed to read stdin: %w", err)
		}
		return string(text), nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return "", fmt.Errorf("Failed to read file: %w", err)
	}
	return string(text), nil
}

// Data is RawData for text: it decodes a file or standard input with package textfile.
func (c *Console) Data(arg string) (string, error) {
	raw, err := c.RawData(arg)
	if err != nil || arg != "-" && !strings.HasPrefix(arg, "@") {
		return raw, err
	}
	text, err := textfile.Decode([]byte(raw))
	if err != nil {
		return "", Failf("Failed to read %s: %w", cmp.Or(arg[1:], "stdin"), err)
	}
	return string(text), nil
}

// RawData returns the exact bytes that an argument stands for: @ and a file name, - for standard input, or the argument itself.
func (c *Console) RawData(arg string) (string, error) {
	switch {
	case arg == "-":
		content, err := io.ReadAll(c.In)
		if err != nil {
			return "", Failf("Failed to read stdin: %w", err)
		}
		return string(content), nil
	case strings.HasPrefix(arg, "@"):
		content, err := os.ReadFile(arg[1:])
		if err != nil {
			return "", Failf("Failed to read file: %w", err)
		}
		return string(content), nil
	default:
		return arg, nil
	}
}
