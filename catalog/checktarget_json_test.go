package catalog

import (
	"encoding/json"
	"testing"
)

func TestH2PingUsesTLSByDefault(t *testing.T) {
	for body, want := range map[string]string{
		`{"H2PING": "a:1"}`:                        `{"H2PING":"a:1","H2PingUseTLS":true}`,
		`{"H2PING": "a:1", "H2PingUseTLS": null}`:  `{"H2PING":"a:1","H2PingUseTLS":true}`,
		`{"H2PING": "a:1", "H2PingUseTLS": false}`: `{"H2PING":"a:1","H2PingUseTLS":false}`, // explicit, so that it can be registered again
		`{"TCP": "a:1", "H2PING": "a:2"}`:          `{"TCP":"a:1","H2PING":"a:2"}`,
		`{"TCP": "a:1"}`:                           `{"TCP":"a:1"}`,
		`{}`:                                       `{}`,
	} {
		var target CheckTarget
		if err := json.Unmarshal([]byte(body), &target); err != nil {
			t.Fatal(err)
		}
		if got, err := json.Marshal(target); err != nil || string(got) != want {
			t.Errorf("%s: got %s, %v; want %s", body, got, err, want)
		}
	}
}
