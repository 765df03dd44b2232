package manual

import "testing"

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		shown, printed string
		want           bool
	}{
		{"a  b\n\n", "a\tb", true},
		{"", "", true},
		{"", "error", false},
		{"a", "a\nb", false},
		{"a\nb", "b\na", false},
		{"a.c", "abc", false},
		{"port 8081", "port 8082", false},
		{"TTL 15s", "TTL 30s", false},
		{"took 1.5s", "took 20.25ms", true},
		{"5ff22bde-a11c-4b34-bc30-e3d7d845b806", "aee1a31b-53ee-4b49-889f-d35caae71854", true},
		{"5ff22bde-a11c-4b34-bc30-e3d7d845b806", "null", false},
		{"id: 5d1c0b7e9a34f6c2817be043", "id: c48a21f07d9e5b3360a1d7f2", true},
		{"2026-03-02T09:14:07Z", "2027-01-01T00:00:00.5+01:00", true},
		{`{"ModifyIndex":41}`, `{"ModifyIndex":7}`, true},
		{"X-Consul-Index: 20", "X-Consul-Index: 9", true},
		{`{"LockIndex":1}`, `{"LockIndex":2}`, false},
		{"Index Bytes\n12 3", "Index Bytes\n9 3", true},
		{"Index Bytes\n12 3", "Index Bytes\n12 4", false},
		{"Key Revision\na 12", "Key Revision\na 9", true},
		{"--- a@12 (set)", "--- a@9 (set)", true},
		{"1 1 8081", "2 1 8081", false},
		{"a ... d", "a b c d", true},
		{"a ... d", "a b\nc d", false},
		{"a\n...\nd", "a\nb\nc\nd", true},
		{"a\n...\nd", "a\nb", false},
	} {
		if got := matches(c.shown, c.printed); got != c.want {
			t.Errorf("matches(%q, %q) = %v", c.shown, c.printed, got)
		}
	}
}

func TestOnlyReadsAreRepeated(t *testing.T) {
	for command, want := range map[string]bool{
		"dig @127.0.0.1 web.service.consul | sort":     true,
		"curl -s 'h/v1/kv/a?raw&stale' | jq '.[] | .'": true,
		"curl -sG h/v1/health \\\n  -d passing":        true,
		"CONSUL_HTTP_TOKEN=$WEB bin/lictor kv get a":   true,
		"curl -X PUT h/v1/kv/a":                        false,
		"curl -sXPUT h/v1/kv/a":                        false,
		"curl h/v1/query -d '{}'":                      false,
		"lictor kv put a b":                            false,
		"lictor kv history-config enable a":            false,
		"lictor kv get a; lictor kv delete a":          false,
		"lictor kv get a\n  lictor kv delete a":        false,
		"cat a | lictor kv import -":                   false,
		`dig "$(lictor kv put a b)"`:                   false,
		"cat a >> b":                                   false,
	} {
		if got := isRead(command); got != want {
			t.Errorf("isRead(%q) = %v", command, got)
		}
	}
}
