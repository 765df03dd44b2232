package watch

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/consul/api"
)

func TestHealthResultsMatchTheGoClient(t *testing.T) {
	const checks = `[{"Node":"n","CheckID":"c","Name":"c","Status":"passing","Notes":"","Output":"","ServiceID":"","ServiceName":"",
		"ServiceTags":[],"Type":"http","Interval":"5s","Timeout":"","ExposedPort":0,"CreateIndex":1,"ModifyIndex":2,
		"Definition":{"HTTP":"http://n","Interval":"5s","DisableRedirects":true}}]`
	const entries = `[{"Node":null,"Checks":` + checks + `,"Service":{"ID":"s","Service":"s","Tags":[],"Address":"","Meta":null,
		"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,"Connect":{},"PeerName":"","Proxy":{"Mode":"","MeshGateway":{},
		"Expose":{"Paths":[{"Path":"/"}]},"Upstreams":[{"DestinationName":"db","Datacenter":"","MeshGateway":{}}]}}}]`
	tree := func(b []byte, err error) (value any) {
		if err == nil {
			err = json.Unmarshal(b, &value)
		}
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	for name, c := range map[string]struct {
		body   string
		client any
	}{"checks": {checks, new(api.HealthChecks)}, "service": {entries, new([]*api.ServiceEntry)}} {
		if err := json.Unmarshal([]byte(c.body), c.client); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tree(json.Marshal(c.client)), tree(kinds()[name].newEncoder()(Response{Body: []byte(c.body)}))); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
