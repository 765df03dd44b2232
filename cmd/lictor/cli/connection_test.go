package cli

import "testing"

func TestTokenLosesItsLineEnd(t *testing.T) {
	env := map[string]string{"CONSUL_HTTP_TOKEN": "environment\r"}
	cn := &Connection{Console: &Console{Getenv: func(name string) string { return env[name] }}}
	for want, cn := range map[string]*Connection{"environment": cn, "flag": cn.WithToken("flag\r\n")} {
		if got, err := cn.Token(); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestOnlyAClearNoSelectsPlaintext(t *testing.T) {
	for _, value := range []string{"", "0", "false", "False", "false\r", "no", "N", "OFF"} {
		if wantsTLS(value) {
			t.Errorf("%q selects TLS", value)
		}
	}
	for _, value := range []string{"1", "true", "true\r", "yes", "on", `"true"`, "ture"} {
		if !wantsTLS(value) {
			t.Errorf("%q selects plaintext", value)
		}
	}
}
