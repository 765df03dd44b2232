package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"lictor/internal/snapshot/consulexport"
)

func TestSnapshotSaveRefusesAnUnconfirmedTarget(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, "../../internal/snapshot/consulexport/testdata/consul-1.21.snap")
	}))
	defer agent.Close()
	for _, tc := range [][3]string{
		{"consul", "1.16", "ignored -consul-version"}, {"consul", "", "invalid Consul version"},
		{"consul", "1.6", "oldest supported version"}, {"lictor", "1.16", "requires -format=consul"},
	} {
		file := t.TempDir() + "/x.snap"
		code, _, stderr := invoke("snapshot", "save", "-http-addr="+agent.URL, "-format="+tc[0], "-consul-version="+tc[1], file)
		if _, err := os.Stat(file); code == 0 || err == nil || !strings.Contains(stderr, tc[2]) {
			t.Errorf("%q: exit code %d, output %q, file: %v", tc, code, stderr, err)
		}
	}
}

func TestSnapshotSaveFormat(t *testing.T) {
	consul, err := os.ReadFile("../../internal/snapshot/consulexport/testdata/consul-1.21.snap")
	if err != nil {
		t.Fatal(err)
	}
	lictor := archiveOf(t, nil)
	for name, tc := range map[string]struct {
		format, want    string
		oldAgent, saved bool
	}{
		"consul":    {format: "consul", want: "does not support it:\n  KV TTLs: 2\n", saved: true},
		"lictor":    {format: "lictor", want: "index 42\n", saved: true},
		"old agent": {format: "consul", want: "the agent ignored -format=consul", oldAgent: true},
		"unknown":   {format: "etcd", want: `Invalid -format value "etcd"`},
	} {
		t.Run(name, func(t *testing.T) {
			agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if tc.oldAgent || r.URL.Query().Get("format") != "consul" {
					w.Write(lictor)
					return
				}
				w.Header().Set(consulexport.OmittedHeader, `{"KV TTLs":2}`)
				w.Write(consul)
			}))
			defer agent.Close()
			dir := t.TempDir()
			code, out, stderr := invoke("snapshot", "save", "-http-addr="+agent.URL, "-format="+tc.format, dir+"/x.snap")
			if (code == 0) != tc.saved || !strings.Contains(out+stderr, tc.want) {
				t.Errorf("exit code %d, output %q, want %q", code, out+stderr, tc.want)
			}
			if files, err := os.ReadDir(dir); err != nil || (len(files) > 0) != tc.saved {
				t.Errorf("files = %v, %v", files, err)
			}
		})
	}
}
