package testcluster

import (
	"strings"
	"sync"
	"testing"
	"time"
)

func TestServiceSummaryIndexFollowsInstances(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		server := c.Leader()
		client := c.Add("client", false)
		web := `{"Node":"x","Address":"10.1.0.1","Service":{"Service":"web","Port":80},"Check":{"Name":"c","ServiceID":"web","Output":"old"}}`
		client.putEventually("/v1/catalog/register", web)
		client.putEventually("/v1/config", `{"Kind":"terminating-gateway","Name":"out","Services":[{"Name":"web"}]}`)
		c.Sleep(30 * time.Second)
		follows := map[string]bool{
			"services?":                   true,
			"gateway-services-nodes/out?": true,
			"services/page?":              false,
			"services?filter=Service.Service%3D%3Dconsul": false,
		}
		for _, change := range [][2]string{{"80", "81"}, {"10.1.0.1", "10.1.0.2"}, {"old", "new"}, {"web", "web"}} {
			var queries sync.WaitGroup
			for _, n := range []*Node{server, client} {
				for path, want := range follows {
					queries.Go(func() {
						before := n.Request("GET", "/v1/internal/ui/"+path, "")
						index := before.Header.Get("X-Consul-Index")
						after := n.Request("GET", "/v1/internal/ui/"+path+"&wait=5s&index="+index, "")
						moved := after.Header.Get("X-Consul-Index") != index
						if !after.OK() || after.Body != before.Body || moved != (want && change[0] != change[1]) {
							c.Errorf("%s on %s after %v: index moved: %t, body: %s", path, n.Name, change, moved, after.Body)
						}
					})
				}
			}
			c.Sleep(time.Second)
			web = strings.Replace(web, change[0], change[1], 1)
			server.putEventually("/v1/catalog/register", web)
			queries.Wait()
		}
	})
}
