package testcluster

import (
	"fmt"
	"testing"
	"time"
)

func taggedWeb(tag string) string {
	return `{"ID": "web-1", "Name": "web", "Address": "10.9.0.1", "EnableTagOverride": true, "Tags": ["` + tag + `"], "Check": {"TTL": "1h"}}`
}

// overrideTag sets the tag of web-1 through the catalog.
func (n *Node) overrideTag(node, tag string) {
	n.putOK("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "SkipNodeUpdate": true,
		"Service": {"ID": "web-1", "Service": "web", "Address": "10.9.0.1", "EnableTagOverride": true, "Tags": [%q]}}`, node, tag))
}

func TestTagOverrideOnAgentAndCluster(t *testing.T) {
	t.Parallel()
	for node, config := range map[string]string{"s1": "", "_cluster": clusterRegistrationConfig} {
		Run(t, 1, 0, config, func(c *Cluster) {
			n := c.Leader()
			c.Sleep(5 * time.Second)
			n.putOK("/v1/agent/service/register", taggedWeb("replica"))
			n.overrideTag(node, "primary")
			n.putOK("/v1/agent/service/register", taggedWeb("replica"))
			n.expectResponse("GET /v1/catalog/service/web", "", 200, `"ServiceTags":["primary"]`)
			n.putOK("/v1/agent/service/register", taggedWeb("standby"))
			n.expectResponse("GET /v1/catalog/service/web", "", 200, `"ServiceTags":["standby"]`)
		})
	}
}
