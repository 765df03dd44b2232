package proxy

import (
	"encoding/json"
	"testing"
)

func TestExtensionsCloseTheirDirections(t *testing.T) {
	const (
		patches = `"Name":"builtin/property-override","Required":true,"Arguments":{"Patches":`
		in, out = `{"ResourceFilter":{"TrafficDirection":"inbound"}}`, `{"ResourceFilter":{"TrafficDirection":"outbound"}}`
	)
	for fields, want := range map[string][2]bool{ // inbound, outbound
		`"Name":"builtin/lua","Arguments":{"Listener":"inbound"}`:                  {true, false},
		`"Name":"builtin/lua","Arguments":{"Listener":"outbound"}`:                 {false, true},
		`"Name":"builtin/wasm","Arguments":{"ListenerType":"outbound"}`:            {false, true},
		`"Name":"builtin/ext-authz","Arguments":{"ListenerType":"outbound"}`:       {true, false},
		`"Name":"builtin/otel-access-logging"`:                                     {},
		`"Name":"builtin/property-override","Arguments":{"Patches":[` + out + `]}`: {true, false},
		patches + `[` + in + `]}`:                                                  {true, false},
		patches + `[` + out + `]}`:                                                 {true, false},
		patches + `[` + out + `,` + in + `]}`:                                      {true, false},
		patches + `[]}`:                                                            {true, false},
		patches + `5}`:                                                             {true, false},
	} {
		var all []extension
		if err := json.Unmarshal([]byte("[{"+fields+"}]"), &all); err != nil {
			t.Fatal(err)
		}
		if got := [2]bool{checkExtensions(all, "inbound") != nil, checkExtensions(all, "outbound") != nil}; got != want {
			t.Errorf("%s: closes inbound and outbound %v, want %v", fields, got, want)
		}
	}
}
