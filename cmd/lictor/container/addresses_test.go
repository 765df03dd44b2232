package container

import (
	"fmt"
	"strings"
	"testing"

	"lictor/agent/config"
)

func TestAddressVariables(t *testing.T) {
	type env = map[string]string
	for _, c := range []struct {
		env   env
		flags []config.FlagValue
		want  string
	}{
		{env: env{"CONSUL_BIND": "-bind=127.0.0.4", "CONSUL_CLIENT": "--client 127.0.0.5"}, want: "127.0.0.4 127.0.0.5"},
		{env: env{"CONSUL_BIND": "-bind=127.0.0.4", "CONSUL_BIND_INTERFACE": "missing0"}, want: "127.0.0.4 127.0.0.1"},
		{env{"CONSUL_CLIENT": "-client=127.0.0.5"}, []config.FlagValue{{Name: "client", Value: "127.0.0.6"}}, "127.0.0.1 127.0.0.6"},
		{env: env{"CONSUL_CLIENT": "127.0.0.5"}, want: `CONSUL_CLIENT="127.0.0.5" is ignored`},
		{env: env{"CONSUL_BIND": "-bnd=127.0.0.4"}, want: `CONSUL_BIND="-bnd=127.0.0.4": flag provided but not defined`},
		{env: env{"CONSUL_CLIENT": "-client=127.0.0.5 127.0.0.6"}, want: `"127.0.0.6" is not a flag`},
	} {
		im := Image{Root: t.TempDir(), Getenv: func(name string) string { return c.env[name] }}
		loaded, err := im.Load(append(c.flags, config.FlagValue{Name: "dev"}))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintln(loaded.Config.Network.Bind, loaded.Config.Network.Client, loaded.Warnings)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%v: got %q, want %q", c.env, got, c.want)
		}
	}
}
