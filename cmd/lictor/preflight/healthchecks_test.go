package preflight

import (
	"fmt"
	"strings"
)

// sidecarWithChecks registers the proxy of web on c1 under an ID, with checks of the form "SERVICE_ID,TYPE,STATUS".
func sidecarWithChecks(id string, checks ...string) fixture {
	var list []string
	for _, c := range checks {
		words := strings.Split(c, ",")
		list = append(list, fmt.Sprintf(`{"Node":"c1","ServiceID":%q,"Type":%q,"Status":%q}`, words[0], words[1], words[2]))
	}
	return fixture{
		"/v1/catalog/services":      `{"proxy":[]}`,
		"/v1/catalog/service/proxy": fmt.Sprintf(`[{"Node":"c1","ServiceID":%q,"ServiceProxy":{"DestinationServiceID":"web"}}]`, id),
		"/v1/health/state/any":      "[" + strings.Join(list, ",") + "]",
	}
}

const webSidecar = "web-sidecar-proxy"

func sidecarAliasCases() []noteCase {
	const (
		failed   = "web,http,critical"
		onlyLack = `[sidecars without an alias check: ["c1/` + webSidecar + `"]]`
	)
	return []noteCase{
		applies(sidecarWithChecks(webSidecar, failed), `whose service is critical: ["c1/`+webSidecar),
		applies(sidecarWithChecks(webSidecar), onlyLack),
		applies(sidecarWithChecks(webSidecar, failed, webSidecar+",tcp,critical"), onlyLack),
		applies(sidecarWithChecks(webSidecar, failed, ",ttl,critical"), onlyLack),
		clean(sidecarWithChecks(webSidecar, failed, webSidecar+",alias,critical")),
		clean(sidecarWithChecks("standalone", failed)),
		clean(nil),
	}
}

func externalNodeCases() []noteCase {
	return []noteCase{manual(fixture{"/v1/catalog/nodes": `[{"Node":"db-1"}]`}), clean(nil)}
}

func sharedIDCases() []noteCase {
	taken := fixture{"/v1/agent/services": `{"Consul":{}}`}
	return []noteCase{
		manual(sidecarWithChecks(webSidecar, "web,ttl,passing")),
		applies(taken, `"consul" on the server "s1"`),
		clean(taken.with(onClient())),
		clean(fixture{"/v1/agent/services": `{"consul-ui":{}}`}),
	}
}
