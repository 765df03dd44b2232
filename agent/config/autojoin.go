package config

import (
	"errors"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// IsCloudAutoJoin reports whether a join address is a cloud auto-join query, such as "provider=aws tag_key=role tag_value=consul".
func IsCloudAutoJoin(address string) bool { return strings.Contains(address, "provider=") }

// A DiscoverProgram prints the addresses of a cloud auto-join query when it is run with the argument "addrs".
type DiscoverProgram struct {
	Path       string
	ReadsStdin bool // otherwise the query is the second argument
}

// DiscoverPrograms returns the installed programs in the order to try them, or an error if there is none. An operator's own
// "discover" comes first. It does not replace lictor-discover, because Debian has an unrelated program of that name.
func DiscoverPrograms() ([]DiscoverProgram, error) {
	var programs []DiscoverProgram
	if path, err := exec.LookPath("discover"); err == nil {
		programs = append(programs, DiscoverProgram{Path: path})
	}
	if path, err := findHelper("lictor-discover"); err == nil {
		programs = append(programs, DiscoverProgram{Path: path, ReadsStdin: true})
	}
	if len(programs) == 0 {
		return nil, errors.New("lictor-discover is not beside the lictor binary or in PATH: copy it from the release archive, or run make build-discover")
	}
	return programs, nil
}

// findHelper looks for a program beside the running binary, then in PATH.
func findHelper(name string) (string, error) {
	if self, err := os.Executable(); err == nil {
		if target, err := filepath.EvalSymlinks(self); err == nil {
			self = target
		}
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), name)); err == nil {
			return path, nil
		}
	}
	return exec.LookPath(name)
}

// autoJoinCredential matches a credential in a query. Group 1 ends with the equals sign, and group 2 is the value, which may be quoted.
var autoJoinCredential = regexp.MustCompile(`(?i)((?:secret|password|token|api_key|access_key)\w*"?\s*=\s*)("(?:[^"\\]|\\.)*"?|\S+)`)

// redactJoinAddresses returns a copy of a retry_join list without the credentials of its cloud auto-join queries.
func redactJoinAddresses(addresses []string) []any {
	redacted := []any{}
	for _, address := range addresses {
		redacted = append(redacted, autoJoinCredential.ReplaceAllString(address, "${1}"+hidden))
	}
	return redacted
}

// RedactAutoJoinOutput removes the credentials of a query from a discover program's output, which can quote requests and responses.
func RedactAutoJoinOutput(query, output string) string {
	var secrets []string
	for _, match := range autoJoinCredential.FindAllStringSubmatch(query, -1) {
		value, err := strconv.Unquote(match[2])
		if err != nil {
			value = match[2]
		}
		if value != "" {
			secrets = append(secrets, match[2], value, url.QueryEscape(value))
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // One secret may contain another.
	var pairs []string
	for _, secret := range secrets {
		pairs = append(pairs, secret, hidden)
	}
	return strings.NewReplacer(pairs...).Replace(output)
}
