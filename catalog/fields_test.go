package catalog

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/test/kit/fieldcheck"
)

func TestEveryFieldOfServiceDefinitionReachesCatalog(t *testing.T) {
	fieldcheck.Conversion[ServiceDefinition]{
		Convert: func(d *ServiceDefinition) any { return d.Instance("node") },
		Rename:  func(path string) string { return cmp.Or(map[string]string{"Name": "Service"}[path], path) },
		Dropped: map[string]string{"Check": "checks are separate rows", "Checks": "checks are separate rows", "Token": "a secret"},
	}.Run(t)
}

func TestEveryFieldOfCheckDefinitionReachesCatalog(t *testing.T) {
	dropped := map[string]string{"CheckID": "ID takes precedence", "ServiceID": "taken from the instance", "Token": "a secret"}
	for _, name := range strings.Fields(`ScriptArgs HTTP Header Method Body DisableRedirects TCP TCPUseTLS UDP DockerContainerID Shell
		GRPC GRPCUseTLS H2PING H2PingUseTLS OSService AliasNode AliasService TTL TLSServerName TLSSkipVerify OutputMaxSize
		SuccessBeforePassing FailuresBeforeWarning FailuresBeforeCritical DeregisterCriticalServiceAfter`) {
		dropped[name] = "only the agent that runs the check needs it"
	}
	fieldcheck.Conversion[CheckDefinition]{
		Convert: func(d *CheckDefinition) any { return d.Check("node", nil) },
		Rename:  func(path string) string { return cmp.Or(map[string]string{"ID": "CheckID"}[path], path) },
		Dropped: dropped,
	}.Run(t)
}

func TestEveryFieldOfInstanceReachesServiceNode(t *testing.T) {
	irregular := map[string]string{"Service": "ServiceName", "PeerName": "PeerName", "CreateIndex": "CreateIndex", "ModifyIndex": "ModifyIndex"}
	fieldcheck.Conversion[Instance]{
		Convert: func(i *Instance) any { return serviceNode(&Node{}, i) },
		Rename:  func(path string) string { return cmp.Or(irregular[path], "Service"+path) },
		Dropped: map[string]string{"Node": "taken from the node"},
	}.Run(t)
}

// stored passes a row through the encoding of the Raft log, snapshots and RPC.
func stored[T any, P interface {
	*T
	msgp.Marshaler
	msgp.Unmarshaler
}](t *testing.T) fieldcheck.Conversion[T] {
	return fieldcheck.Conversion[T]{Convert: func(row *T) any {
		decoded := P(new(T))
		encoded, err := P(row).MarshalMsg(nil)
		if err == nil {
			_, err = decoded.UnmarshalMsg(encoded)
		}
		if err != nil {
			t.Fatal(err)
		}
		return decoded
	}}
}

func TestEveryFieldIsStored(t *testing.T) {
	stored[Instance](t).Run(t)
	stored[Check](t).Run(t)
	stored[Node](t).Run(t)
	stored[ServiceNode](t).Run(t)
}

// Agents persist the definitions that were registered over HTTP as JSON.
func TestEveryFieldOfDefinitionSurvivesJSON(t *testing.T) {
	fieldcheck.Conversion[ServiceDefinition]{Convert: func(d *ServiceDefinition) any {
		var decoded ServiceDefinition
		encoded, err := json.Marshal(d)
		if err == nil {
			err = json.Unmarshal(encoded, &decoded)
		}
		if err != nil {
			t.Fatal(err)
		}
		return decoded
	}}.Run(t)
}
