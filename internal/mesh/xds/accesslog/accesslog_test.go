package accesslog

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"lictor/catalog"
)

func TestSinksAndFormats(t *testing.T) {
	for config, want := range map[catalog.AccessLogs][]string{
		{Enabled: true}: {"StdoutAccessLog", "%START_TIME%", `"NR"`},
		{Enabled: true, Type: "stderr", JSONFormat: `{"a":"b"}`}:     {"StderrAccessLog", `"b"`},
		{Enabled: true, Type: "file", Path: "/log", TextFormat: "x"}: {"FileAccessLog", `"/log"`, `"x\n"`},
	} {
		logs, err := Listener(&config)
		if err != nil || len(logs) != 1 {
			t.Fatalf("%+v: got %v, %v", config, logs, err)
		}
		for _, part := range want {
			if got := protojson.Format(logs[0]); !strings.Contains(got, part) {
				t.Errorf("%+v: %s is missing from %s", config, part, got)
			}
		}
	}
}

func TestDisabled(t *testing.T) {
	for _, config := range []*catalog.AccessLogs{nil, {}, {Enabled: true, DisableListenerLogs: true}} {
		if logs, err := Listener(config); logs != nil || err != nil {
			t.Errorf("%+v: got %v, %v", config, logs, err)
		}
	}
}

func TestFormatMustBeAnObject(t *testing.T) {
	if _, err := Filter(&catalog.AccessLogs{Enabled: true, JSONFormat: "[]"}); err == nil {
		t.Error("a list was accepted as JSONFormat")
	}
}
