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

func hiddenServiceCases() []noteCase {
	const failed = "web,http,critical"
	return []noteCase{
		applies(sidecarWithChecks(webSidecar, failed), "c1/"+webSidecar),
		clean(nil),
		clean(sidecarWithChecks(webSidecar)),
		clean(sidecarWithChecks("standalone", failed)),
		clean(sidecarWithChecks(webSidecar, failed, webSidecar+",tcp,critical")),
		clean(sidecarWithChecks(webSidecar, failed, ",ttl,critical")),
	}
}

func missingAliasCases() []noteCase {
	return []noteCase{
		applies(sidecarWithChecks(webSidecar), "c1/"+webSidecar),
		clean(sidecarWithChecks(webSidecar, webSidecar+",alias,passing")),
	}
}

func externalNodeCases() []noteCase {
	return []noteCase{manual(fixture{"/v1/catalog/nodes": `[{"Node":"db-1"}]`}), clean(nil)}
}

func ttlCheckCases() []noteCase {
	return []noteCase{manual(sidecarWithChecks(webSidecar, "web,ttl,passing")), clean(nil)}
}
