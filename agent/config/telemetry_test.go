package config

import (
	"fmt"
	"testing"
)

func TestDogstatsdHasADefaultPort(t *testing.T) {
	for address, want := range map[string]string{"datadog": "datadog:8125", "datadog:9": "datadog:9", "unix:///run/dsd": "unix:///run/dsd", "": ""} {
		text := fmt.Sprintf(`data_dir = "/x" bind_addr = "127.0.0.1" telemetry { dogstatsd_addr = %q }`, address)
		l, err := Load(Options{Fragments: []string{text}})
		if err != nil {
			t.Fatal(err)
		}
		if got := l.Config.Telemetry.DogstatsdAddr; got != want {
			t.Errorf("%q: got %q, want %q", address, got, want)
		}
	}
}
