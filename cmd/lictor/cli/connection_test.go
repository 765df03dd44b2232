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
