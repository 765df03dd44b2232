package simulation

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
)

// jsonObject is a definition, which a configuration file and the API spell alike.
type jsonObject map[string]any

func (o jsonObject) String() string {
	text, _ := json.Marshal(o) // it holds only strings, numbers, booleans and more of itself
	return string(text)
}

func tcpCheckOf(target *modelTarget) jsonObject {
	return jsonObject{"tcp": target.address, "interval": modelInterval.String(), "timeout": modelTimeout.String()}
}

// randomDefinition often picks a check ID that other instances have too.
func (i *modelInstance) randomDefinition(rng *rand.Rand) (d modelDefinition) {
	d.ttl = i.host.agent != nil && rng.IntN(2) == 0
	d.checkID = pick(rng, []string{i.id + "-", "shared-", "shared-", "Shared-"}) + map[bool]string{true: "ttl", false: "tcp"}[d.ttl]
	if i.host.agent == nil {
		return d
	}
	d.sidecar = sidecarKind(rng.IntN(int(sidecarKinds)))
	if d.sidecar == noSidecar && i.registered.holds && !i.inFile {
		d.sidecar = i.sidecar // a sidecar from the API stays until it or its service is deregistered
	}
	d.aliasesSidecar = d.sidecar != noSidecar && rng.IntN(4) == 0
	if first := i.host.instances[0]; i != first && rng.IntN(5) == 0 {
		d.aliasOf = first
	}
	return d
}

// agentDefinition returns the service definition for a file or for the agent's API.
func (i *modelInstance) agentDefinition() jsonObject {
	idKey := "CheckID"
	if i.inFile {
		idKey = "id"
	}
	own := tcpCheckOf(&i.application)
	if i.ttl {
		own = jsonObject{"ttl": modelTTL.String()}
	}
	own[idKey] = i.checkID
	checks := []jsonObject{own}
	if i.aliasesSidecar {
		checks = append(checks, jsonObject{idKey: i.id + "-follows-proxy", "alias_service": i.id + "-sidecar-proxy"})
	}
	if i.aliasOf != nil {
		checks = append(checks, jsonObject{idKey: i.id + "-follows-other", "alias_service": i.aliasOf.id})
	}
	d := jsonObject{"id": i.id, "name": "web", "address": i.address, "port": 80, "token": i.token.SecretID, "checks": checks}
	sidecar := jsonObject{"address": i.address, "port": 21000}
	if i.sidecar == sidecarWithOwnCheck {
		sidecar["checks"] = []jsonObject{tcpCheckOf(&i.proxy)}
	}
	if i.sidecar != noSidecar {
		d["connect"] = jsonObject{"sidecar_service": sidecar}
	}
	return d
}

// catalogRegistration returns the request that registers an instance on an external node.
func (i *modelInstance) catalogRegistration(markNode bool) jsonObject {
	r := jsonObject{"Node": i.host.name, "Address": "198.18.0.1",
		"Service": jsonObject{"ID": i.id, "Service": "web", "Address": i.address, "Port": 80},
		"Check":   jsonObject{"Name": i.checkID, "ServiceID": i.id, "Definition": tcpCheckOf(&i.application)}}
	if markNode {
		r["NodeMeta"] = jsonObject{"external-node": "true"}
	}
	return r
}

// configFile returns the configuration that defines the host's services.
func (h *modelHost) configFile() string {
	services := []jsonObject{}
	for _, i := range h.instances {
		if i.inFile && i.registered.holds {
			services = append(services, i.agentDefinition())
		}
	}
	return jsonObject{"services": services}.String()
}

func (d modelDefinition) String() string {
	text := fmt.Sprintf("check %s, %s", d.checkID, [...]string{"no sidecar", "a sidecar", "a sidecar with its own check"}[d.sidecar])
	if d.aliasesSidecar {
		text += ", an alias of it"
	}
	if d.aliasOf != nil {
		text += ", an alias of " + d.aliasOf.id
	}
	return text
}
