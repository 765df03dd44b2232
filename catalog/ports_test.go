package catalog

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

func TestInvalidPorts(t *testing.T) {
	http := NamedPort{"http", 80, true}
	for want, d := range map[string]ServiceDefinition{
		"index 1 has no name": {Ports: []NamedPort{http, {" ", 81, false}}},
		"duplicate port name": {Ports: []NamedPort{http, {"http", 81, false}}},
		`"admin" is 0`:        {Ports: []NamedPort{http, {"admin", 0, false}}},
		`"admin" is 65536`:    {Ports: []NamedPort{http, {"admin", 65536, false}}},
		"found 0":             {Ports: []NamedPort{{"admin", 81, false}}},
		"found 2":             {Ports: []NamedPort{http, {"admin", 81, true}}},
		"port 81 differs":     {Ports: []NamedPort{http}, Port: 81},
		"socket path":         {Ports: []NamedPort{http}, SocketPath: "/run/web"},
	} {
		d.Name = "web"
		for _, err := range []error{d.Validate(), d.Instance("n").Prepare("n")} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestEmptyPortsAreNotEncoded(t *testing.T) {
	i := new(Instance)
	if err := json.Unmarshal([]byte(`{"Service":"web","Port":80,"Ports":[],"Connect":{"SidecarService":{}}}`), i); err != nil {
		t.Fatal(err)
	}
	if err := i.Prepare("n"); err != nil {
		t.Fatal(err)
	}
	for _, row := range []interface{ MarshalMsg([]byte) ([]byte, error) }{i, serviceNode(&Node{}, i)} {
		if b, err := row.MarshalMsg(nil); err != nil || bytes.Contains(b, []byte("Ports")) {
			t.Errorf("%T is stored as %q, %v", row, b, err)
		}
		if b, err := json.Marshal(row); err != nil || bytes.Contains(b, []byte("Ports")) {
			t.Errorf("%T is returned as %s, %v", row, b, err)
		}
	}
}
