package catalogsync

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

var testNodes = map[key]*node{
	{Name: "public"}:  {internal: []string{"fd00::1", "192.168.0.1"}, external: []string{"203.0.113.1"}, locality: locality{"eu", "eu-a"}},
	{Name: "private"}: {internal: []string{"192.168.0.2"}},
}

func mapObjects(r *rules, s *corev1.Service, in ...*discoveryv1.EndpointSlice) desired {
	var stripped []*endpointSlice
	for _, slice := range in {
		stripped = append(stripped, stripSlice(slice))
	}
	return r.mapService(stripService(s), stripped, testNodes)
}

func TestMapping(t *testing.T) {
	type edit = func(*corev1.Service)
	nodePort := func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeNodePort }
	balancer := func(s *corev1.Service) {
		s.Spec.Type = corev1.ServiceTypeLoadBalancer
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.9"}, {Hostname: "lb.example.com"}}
	}
	externalName := func(s *corev1.Service) {
		s.Spec.Type, s.Spec.ExternalName = corev1.ServiceTypeExternalName, "db.example.com."
	}
	system := func(s *corev1.Service) { s.Namespace = "kube-system" }
	const onNodes = "10.0.0.1 node=public unready,10.0.0.2 node=public,10.0.0.3 node=private unready,10.0.0.4 node=gone"
	const onePod = "web-app 10.0.0.1:8080 passing"
	for _, c := range []struct {
		name, flags, annotation string
		edit                    edit
		slices                  string // endpoints, separated by commas within a slice and by semicolons between slices
		want                    string
	}{
		{name: "conditions", slices: "10.0.0.1,10.0.0.2 unready,10.0.0.3 terminating,10.0.0.4 published",
			want: onePod + ", web-app 10.0.0.2:8080 critical, web-app 10.0.0.3:8080 critical, web-app 10.0.0.4:8080 critical"},
		{name: "one pod in two slices", slices: "10.0.0.1 pod=a;10.0.0.1 pod=a unready", want: "web-app 10.0.0.1:8080 critical"},
		{name: "reused address", slices: "10.0.0.1 pod=a terminating;10.0.0.1 pod=b,10.0.0.1 pod=c unready", want: onePod},
		{name: "dual stack", slices: "fd00::5 pod=a;10.0.0.1 pod=a", want: onePod},
		{name: "headless without ports", edit: func(s *corev1.Service) { s.Spec.Ports = nil }, want: "web-app 10.0.0.1:0 passing"},
		{name: "named port", annotation: "service-port=admin", want: "web-app 10.0.0.1:9090 passing"},
		{name: "numbered port", annotation: "service-port=1234", want: "web-app 10.0.0.1:1234 passing"},
		{name: "prefix", flags: "-consul-service-prefix=k- -add-k8s-namespace-suffix=false", want: "k-web 10.0.0.1:8080 passing"},
		{name: "name", flags: "-consul-service-prefix=k-", annotation: "service-name=shop", want: "shop 10.0.0.1:8080 passing"},
		{name: "opted out", annotation: "service-sync=false"},
		{name: "not opted in", flags: "-k8s-default-sync=false"},
		{name: "opted in", flags: "-k8s-default-sync=false", annotation: "service-sync=true", want: onePod},
		{name: "system namespace", edit: system, annotation: "service-sync=true"},
		{name: "nothing denied", edit: system, flags: "-deny-k8s-namespace=", want: "web-kube-system 10.0.0.1:8080 passing"},
		{name: "not allowed", flags: "-allow-k8s-namespace=other"},
		{name: "deny wins", flags: "-allow-k8s-namespace=app -deny-k8s-namespace=app"},
		{name: "no ClusterIP", flags: "-sync-clusterip-services=false"},
		{name: "NodePort", edit: nodePort, slices: onNodes, want: "web-app 203.0.113.1:30080 passing, web-app 192.168.0.2:30080 critical"},
		{name: "ExternalOnly", edit: nodePort, flags: "-node-port-sync-type=ExternalOnly", slices: onNodes, want: "web-app 203.0.113.1:30080 passing"},
		{name: "InternalOnly", edit: nodePort, flags: "-node-port-sync-type=InternalOnly", slices: onNodes,
			want: "web-app 192.168.0.1:30080 passing, web-app 192.168.0.2:30080 critical"},
		{name: "LoadBalancer", edit: balancer, want: "web-app 203.0.113.9:80 passing, web-app lb.example.com:80 passing"},
		{name: "LoadBalancer without ready pods", edit: balancer, slices: "10.0.0.1 unready",
			want: "web-app 203.0.113.9:80 critical, web-app lb.example.com:80 critical"},
		{name: "LoadBalancer pods", edit: balancer, flags: "-sync-lb-services-endpoints -sync-clusterip-services=false", want: onePod},
		{name: "external IP", edit: func(s *corev1.Service) { s.Spec.ExternalIPs = []string{"203.0.113.7"} }, want: "web-app 203.0.113.7:80 passing"},
		{name: "ExternalName", edit: externalName},
		{name: "ExternalName opted in", edit: externalName, annotation: "service-sync=true", want: "web-app db.example.com:80 passing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := kubeService("web", strings.Fields(c.annotation)...)
			if c.edit != nil {
				c.edit(s)
			}
			var in []*discoveryv1.EndpointSlice
			for slice := range strings.SplitSeq(cmp.Or(c.slices, "10.0.0.1"), ";") {
				in = append(in, kubeSlice("web", strings.Split(slice, ",")...))
			}
			d := mapObjects(testRules(t, strings.Fields(c.flags)...), s, in...)
			must(t, d.invalid)
			var got []string
			for _, target := range d.targets {
				got = append(got, fmt.Sprintf("%s %s:%d %s", target.Service, target.Address, target.Port, target.status()))
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestInstanceFields(t *testing.T) {
	s := kubeService("web", `service-tags=a, b\,c,,k8s`, "service-meta-team=shop", "service-weight=7")
	d := mapObjects(testRules(t), s, kubeSlice("web", "10.0.0.1 pod=a node=public zone=eu-b"), kubeSlice("web", "fd00::5 pod=a"))
	want := instance{Service: "web-app", Tags: []string{"k8s", "a", "b,c"}, Address: "10.0.0.1", Port: 8080,
		Weights: weights{7, 1}, Locality: locality{"eu", "eu-b"},
		TaggedAddresses: map[string]taggedAddress{"lan_ipv4": {"10.0.0.1", 8080}, "lan_ipv6": {"fd00::5", 8080}},
		Meta: map[string]string{"external-source": "kubernetes", "external-k8s-ns": "app", "external-k8s-topology-zone": "eu-b", "team": "shop",
			"port-http": "8080", "port-admin": "9090", "lictor-k8s-cluster": "east", "lictor-k8s-service": "web"}}
	if len(d.targets) != 1 || !reflect.DeepEqual(d.targets[0].instance, want) {
		t.Errorf("got %+v, want %+v", d.targets, want)
	}
}

func TestInvalidAnnotations(t *testing.T) {
	for _, annotation := range []string{"service-sync=yes", "service-name=", "service-name=a b", "service-name=Consul", "service-name=lictor-k8s-sync",
		"service-port=grpc", "service-port=0", "service-port=65536", "service-weight=0", "service-weight=x", "service-meta-a.b=c", "service-meta-consul-x=y",
		"service-meta-lictor-k8s-cluster=west", "service-meta-a=" + strings.Repeat("x", 513), "service-tags=" + strings.Repeat("x", maxTagBytes+1)} {
		d := mapObjects(testRules(t), kubeService("web", annotation), kubeSlice("web", "10.0.0.1"))
		name, _, _ := strings.Cut(annotation, "=")
		if d.invalid == nil || !strings.Contains(d.invalid.Error(), annotationPrefix+name) || len(d.targets) != 1 {
			t.Errorf("%.40s: error %v and %d targets, want an error that names the annotation, and one target", annotation, d.invalid, len(d.targets))
		}
	}
}

func TestInvalidOptions(t *testing.T) {
	for args, want := range map[string]string{
		"-take-over false": "-name=false", "-critical-after=29s": "30s", "-node-port-sync-type=x": "InternalOnly", "-consul-node-name=a/b": "-consul-node-name",
		"-allow-k8s-namespace=a,b": "repeat the flag", "-session-ttl=0": "-session-ttl", "-consul-k8s-tag=": "empty",
		"-deny-k8s-namespace=test-*": "would deny nothing",
	} {
		if _, err := parseOptions(strings.Fields(args), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", args, err, want)
		}
	}
}

func TestUsualHTTPSPortsNeedNoScheme(t *testing.T) {
	t.Setenv("CONSUL_CACERT", "")
	for _, c := range []struct {
		args, ssl string
		secure    bool
	}{
		{"-http-addr=lictor:443", "", true},
		{"-http-addr=lictor:8501 -ca-file=ca.pem", "", true},
		{"-http-addr=lictor:8501", "", false},
		{"-http-addr=lictor:8500 -ca-file=ca.pem", "", false},
		{"-http-addr=http://lictor:8501 -ca-file=ca.pem", "", false},
		{"-http-addr=lictor:8501 -ca-file=ca.pem", "false", false},
	} {
		t.Setenv("CONSUL_HTTP_SSL", c.ssl)
		o, err := parseOptions(strings.Fields(c.args), nil)
		must(t, err)
		if o.agent.Secure != c.secure {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestExternalIPWithoutEndpoints(t *testing.T) {
	s := kubeService("web")
	s.Spec.ExternalIPs = []string{"203.0.113.7"}
	ready := func(in ...*discoveryv1.EndpointSlice) bool {
		return mapObjects(testRules(t), s, in...).targets[0].ready
	}
	if !ready() {
		t.Error("an address outside the cluster is critical")
	}
	if ready(kubeSlice("web")) || ready(kubeSlice("web", "10.0.0.1 unready")) {
		t.Error("passing with an EndpointSlice that has no ready endpoint")
	}
	s.Spec.Selector = map[string]string{"app": "web"}
	if ready() {
		t.Error("passing with a selector and no pods")
	}
}
