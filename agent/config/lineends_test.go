package config

import (
	"strings"
	"testing"
)

func TestCarriageReturnAfterCommentWarns(t *testing.T) {
	const text = "data_dir = \"data\"\rservice { name = \"web\" }\r# access control\racl { tokens { agent = \"s3cret\" } }\r"
	for end, want := range map[string]bool{"\r": true, "\r\n": false, "\n": false} {
		dir := write(t, map[string]string{"agent.hcl": strings.ReplaceAll(text, "\r", end)})
		loaded := mustLoad(t, Options{Paths: []string{dir}, Hostname: "host1", Interfaces: oneInterface})
		services, ofServices, err := ReadServices([]string{dir})
		if err != nil || len(services) != 1 {
			t.Fatalf("%q: got %v, %v", end, services, err)
		}
		for _, warnings := range [][]string{loaded.Warnings, ofServices} {
			got := strings.Join(warnings, "\n")
			if strings.Contains(got, "agent.hcl: the comment on line 3 ends in a carriage return") != want || strings.Contains(got, "s3cret") {
				t.Errorf("%q: got the warnings %q", end, warnings)
			}
		}
	}
}

func TestInvalidConfigurationNamesCarriageReturn(t *testing.T) {
	for _, text := range []string{"# agent\rdata_dir = \"data\"\r", "data_dir = \"data\"\racl {\r# on\renabled = true\r}\r"} {
		_, err := loadText(t, "agent.hcl", text)
		if err == nil || !strings.Contains(err.Error(), "carriage return") {
			t.Errorf("%q: got %v, want an error that names the line end", text, err)
		}
	}
}
