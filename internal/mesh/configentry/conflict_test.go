package configentry

import (
	"fmt"
	"strings"
	"testing"

	"lictor/internal/acl"
)

const (
	apiHTTP     = `{"Kind":"service-defaults","Name":"api","Protocol":"http"}`
	apiSubsets  = `{"Kind":"service-resolver","Name":"api","Subsets":{"v1":{}}}`
	apiAbroad   = `{"Kind":"service-resolver","Name":"api","Redirect":{"Datacenter":"dc2"}}`
	apiExported = `{"Kind":"exported-services","Name":"default","Services":[{"Name":"api","Consumers":[{"Peer":"p"}]}]}`
	apiListener = `{"Kind":"ingress-gateway","Name":"In","Listeners":[{"Port":80,"Protocol":"http","Services":[{"Name":"api"}]}]}`
	apiSplitter = `{"Kind":"service-splitter","Name":"api","Splits":[{"Weight":100}]}`
	webToV1     = `{"Kind":"service-router","Name":"Web","Routes":[{"Destination":{"Service":"api","ServiceSubset":"v1"}}]}`
	webSplitter = `{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":100}]}`
	webFailover = `{"Kind":"service-resolver","Name":"web","Failover":{"*":{"Service":"api","ServiceSubset":"v1"}}}`
)

func TestRefusalNamesTheEntryThatCausesIt(t *testing.T) {
	const needsHTTP = `; set Protocol to "http", "http2" or "grpc" in a service-defaults entry named "web"`
	dependent := func(kind, name string) string {
		return fmt.Sprintf("; this conflicts with the %s entry %q: change or delete that entry first", kind, name)
	}
	for _, c := range []struct {
		stored       []string
		change, want string // the change is an entry to write, or KIND/NAME to delete
	}{
		{nil, webSplitter, `discovery chain "web" uses a protocol "tcp" that does not permit advanced routing or splitting behavior` + needsHTTP},
		{nil, webRouter, "splitting behavior" + needsHTTP},
		{nil, webPermissions, "L7 intentions permissions" + needsHTTP},
		{nil, apiListener, `"http"; set the same Protocol in the listener and in a service-defaults entry named "api"`},
		{[]string{webHTTP}, webRouter, `"http"; set the same Protocol in service-defaults entries named "web" and "api"`},
		{[]string{allHTTP}, webToV1, `named "v1"; add it to the Subsets of a service-resolver entry named "api"`},
		{[]string{allHTTP}, webFailover, `named "v1"; add it to the Subsets of a service-resolver entry named "api"`},
		{[]string{apiAbroad}, apiExported, `cross-datacenter resolver redirect; remove it from the service-resolver entry "api"`},

		{[]string{webHTTP, webSplitter}, "service-defaults/web", "splitting behavior" + dependent(ServiceSplitter, "web")},
		{[]string{allHTTP, webSplitter}, "proxy-defaults/global", dependent(ServiceSplitter, "web")},
		{[]string{webHTTP, webPermissions}, webInherits, dependent(ServiceIntentions, "web")},
		{[]string{apiHTTP, apiListener}, "service-defaults/api", dependent(IngressGateway, "In")},
		{[]string{webTCPListener}, webHTTP, dependent(IngressGateway, "in")},
		{[]string{webHTTP, apiHTTP, webRouter}, "service-defaults/api", dependent(ServiceRouter, "web")},
		{[]string{webHTTP, apiHTTP, apiSplitter, webRouter}, "service-defaults/web", dependent(ServiceRouter, "web")},
		{[]string{allHTTP, apiSubsets, webToV1}, "service-resolver/api", `service "api" does not have a subset named "v1"` + dependent(ServiceRouter, "Web")},
		{[]string{allHTTP, apiSubsets, webSplitter, webFailover}, `{"Kind":"service-resolver","Name":"api"}`, dependent(ServiceResolver, "web")},
		{[]string{apiSubsets, `{"Kind":"service-resolver","Name":"old","Redirect":{"Service":"api","ServiceSubset":"v1"}}`}, "service-resolver/api", dependent(ServiceResolver, "old")},
		{[]string{allHTTP, apiSubsets, `{"Kind":"service-splitter","Name":"api","Splits":[{"Weight":100,"ServiceSubset":"v1"}]}`}, "service-resolver/api", dependent(ServiceSplitter, "api")},
		{[]string{apiExported}, apiAbroad, dependent(ExportedServices, "default")},
	} {
		s := newService(t)
		s.mustWrite(t, c.stored...)
		var got string
		if strings.HasPrefix(c.change, "{") {
			got = s.write(t, c.change)
		} else {
			kind, name, _ := strings.Cut(c.change, "/")
			_, err := s.Delete(t.Context(), acl.AllowAll(), &Delete{Kind: kind, Name: name})
			got = fmt.Sprint(err)
		}
		if !strings.HasSuffix(got, c.want) {
			t.Errorf("%s after %s:\ngot  %s\nwant ...%s", c.change, c.stored, got, c.want)
		}
	}
}

// onlyService may write one service, and read nothing else.
type onlyService struct {
	acl.Authorizer
	name string
}

func (o onlyService) Allow(_ acl.Resource, name string, _ acl.Access) bool { return name == o.name }

func TestRefusalHidesAnEntryThatTheTokenCannotRead(t *testing.T) {
	s := newService(t)
	s.mustWrite(t, allHTTP, apiSubsets, webToV1)
	_, err := s.Delete(t.Context(), onlyService{acl.AllowAll(), "api"}, &Delete{Kind: ServiceResolver, Name: "api"})
	const want = `service "api" does not have a subset named "v1"; this conflicts with an entry of kind service-router that the token cannot read`
	if fmt.Sprint(err) != want {
		t.Errorf("got %v", err)
	}
}
