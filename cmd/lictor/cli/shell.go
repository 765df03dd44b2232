package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// ShellQuote returns text in single quotes, for a POSIX shell.
func ShellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// ShellWord returns text as one word of a suggested command, with quotes only if a shell would interpret it.
// A character that Printable would replace becomes an escape in $'...', so that the command survives being printed.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	if Printable(text) == text {
		return ShellQuote(text)
	}
	var word strings.Builder
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			fmt.Fprintf(&word, `\%03o`, b)
		} else {
			word.WriteByte(b)
		}
	}
	return "$'" + word.String() + "'"
}

// ShellArgs returns the positional arguments of a suggested command. It ends the flags first if an argument looks like one.
func ShellArgs(args ...string) string {
	var words []string
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		words = append(words, "--")
	}
	for _, arg := range args {
		words = append(words, ShellWord(arg))
	}
	return strings.Join(words, " ")
}
