package config

import (
	"strings"
	"testing"
)

func TestEveryLineEndEndsAComment(t *testing.T) {
	const text = "data_dir = \"data\"\r# access control\racl { tokens { agent = \"s3cret\" } }\r"
	for _, end := range []string{"\r", "\r\n", "\n", "\r\r\n"} {
		content := strings.ReplaceAll(text, "\r", end)
		for _, o := range []Options{{Paths: []string{write(t, map[string]string{"agent.hcl": content})}}, {Fragments: []string{content}}} {
			o.Hostname, o.Interfaces = "host1", oneInterface
			if got := mustLoad(t, o).Config.ACL.Tokens.Agent; got != "s3cret" {
				t.Errorf("%q: the block after the comment is lost", end)
			}
		}
	}
}

// The code page is unknown, and a refusal would keep the agent from starting.
func TestLegacyEncodingLoadsWithAWarning(t *testing.T) {
	loaded, err := loadText(t, "agent.json", "{\"data_dir\": \"data\", \"node_meta\": {\"city\": \"z\xfcrich\"}}")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(loaded.Warnings, "\n"); !strings.Contains(got, "agent.json: the text is not valid UTF-8") {
		t.Errorf("got the warnings %q", got)
	}
}
