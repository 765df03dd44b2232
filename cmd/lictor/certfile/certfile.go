// Package certfile holds the handling of certificate files that the tls and init commands share.
package certfile

import (
	"io/fs"
	"os"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/textfile"
	"lictor/internal/foundation/tlsconfig"
)

// File modes for certificates and for secrets.
const (
	PublicMode fs.FileMode = 0o644
	SecretMode fs.FileMode = 0o600
)

// RequireAbsent returns an error if any of the files exists.
func RequireAbsent(names ...string) error {
	for _, name := range names {
		if _, err := os.Lstat(name); err == nil {
			return cli.Failf("%s already exists.", name)
		}
	}
	return nil
}

// Day is the unit of the -days flags.
const Day = 24 * time.Hour

// maxDays limits validity so that X.509 can represent the expiry date.
const maxDays = 36500

// ValidDays converts the value of a -days flag to a duration, or refuses it if it is out of range.
func ValidDays(days int) (time.Duration, error) {
	if days < 1 || days > maxDays {
		return 0, cli.Failf("-days is %d: it must be from 1 to %d", days, maxDays)
	}
	return time.Duration(days) * Day, nil
}

// ReadPair reads a CA's certificate and key.
func ReadPair(cert, key string) (tlsconfig.Pair, error) {
	var p tlsconfig.Pair
	var err error
	if p.Cert, err = textfile.Read(cert); err != nil {
		return p, cli.Failf("Error reading CA: %w", err)
	}
	if p.Key, err = textfile.Read(key); err != nil {
		return p, cli.Failf("Error reading CA key: %w", err)
	}
	return p, nil
}

// CheckNamePart rejects values that are unsafe in a file name.
func CheckNamePart(flag, name string) error {
	if name == "" || strings.ContainsAny(name, "/\\ \t\n") || strings.HasPrefix(name, ".") {
		return cli.Failf("%s is %q: it must be a name without spaces, slashes or a leading dot", flag, name)
	}
	return nil
}
