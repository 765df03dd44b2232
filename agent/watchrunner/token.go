package watchrunner

import (
	"cmp"
	"os"
	"strings"

	"lictor/internal/foundation/textfile"
)

// environmentToken returns the token for watches that have none, or "" for the agent's default token. As for a command, a token
// file that is not empty comes first. A file that the agent cannot read may be meant for the host's operators, so it stops no watch.
func (r *Runner) environmentToken() string {
	token := strings.TrimSpace(os.Getenv("CONSUL_HTTP_TOKEN"))
	file := os.Getenv("CONSUL_HTTP_TOKEN_FILE")
	if file == "" {
		return token
	}
	content, err := textfile.Read(file)
	if err != nil {
		r.Log.Warn("failed to read CONSUL_HTTP_TOKEN_FILE: watches without a token use CONSUL_HTTP_TOKEN or the default token until the next reload",
			"error", err)
	}
	return cmp.Or(strings.TrimSpace(string(content)), token)
}
