package peermesh

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"

	"lictor/catalog"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A putRoot stores a CA root. It is never encoded.
type putRoot struct {
	state.Command
	root ca.Root
}

func (c *putRoot) Apply(tx *state.Tx) (any, error) {
	ca.RootTable.Insert(tx, &c.root)
	return nil, nil
}

func rootPEM(name string) string {
	return string(must(os.ReadFile("../testdata/roots/" + name + ".pem")))
}

func setRoot(text string) state.Command {
	return &putRoot{root: ca.Root{ID: "root", Active: true, ExternalTrustDomain: "near", RootCert: text}}
}

func newLog(t *testing.T, commands ...state.Command) state.Log {
	log := must(state.NewLocal(1, slices.Concat(ca.Tables(), catalog.Tables(), configentry.Tables(), peering.Tables(), peering.MeshTables())...))
	for _, c := range commands {
		if _, err := log.Apply(t.Context(), c); err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
	}
	return log
}

// entry returns the command that writes a config entry. fields are further JSON members.
func entry(kind, name, fields string, args ...any) state.Command {
	var form configentry.Form
	if err := json.Unmarshal(fmt.Appendf(nil, `{"Kind": %q, "Name": %q, %s}`, kind, name, fmt.Sprintf(fields, args...)), &form); err != nil {
		panic(err)
	}
	return &configentry.Put{Entry: *must(configentry.Parse(form)), Version: configentry.CommandVersion}
}

func register(node, status string, i catalog.Instance) *catalog.Register {
	i.ID, i.Port = i.Service, max(i.Port, 1)
	return &catalog.Register{Node: node, Address: "192.0.2.1", Service: &i,
		Checks: []*catalog.Check{{Node: node, CheckID: i.ID, ServiceID: i.ID, Status: status}}}
}

func sidecar(node, service, status string) *catalog.Register {
	return register(node, status, catalog.Instance{Kind: catalog.ConnectProxy, Service: service + "-proxy", Proxy: catalog.Proxy{DestinationServiceName: service}})
}
