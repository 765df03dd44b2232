//go:build e2e && linux

package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"time"
)

// application is a Service with a pod on each node. Nothing runs in the pods: the test sets their status.
type application struct {
	release  *release
	name     string
	ips      []string // in the order of nodes
	resolver *net.Resolver
}

// newApplication creates the Service and its pods, with addresses in the given /24, and waits until Lictor's DNS returns them.
func (r *release) newApplication(t *testing.T, name, network string) *application {
	t.Helper()
	a := &application{release: r, name: name, resolver: newResolver(lictorDNSIP)}

	labels := object{"app": name}
	security := object{
		"runAsNonRoot":             true,
		"allowPrivilegeEscalation": false,
		"capabilities":             object{"drop": []string{"ALL"}},
		"seccompProfile":           object{"type": "RuntimeDefault"},
	}
	container := object{"name": name, "image": "example.com/application", "securityContext": security}
	for i, n := range nodes {
		a.ips = append(a.ips, fmt.Sprint(network, ".", i+1))
		must(t, kube.create(r.path("pods"), object{
			"metadata": object{"name": a.podName(i), "labels": labels},
			"spec":     object{"nodeName": n.name, "containers": []object{container}},
		}))
		a.setReady(t, i, true)
	}
	must(t, kube.create(r.path("services"), object{
		"metadata": object{"name": name},
		"spec":     object{"selector": labels, "ports": []object{{"name": "http", "port": 80, "targetPort": 8080}}},
	}))
	a.waitForDNS(t, "a new Service", a.ips...)
	return a
}

// newResolver returns a resolver that sends all queries to one server, over TCP.
func newResolver(ip string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", ip+":53")
	}}
}

func (a *application) podName(i int) string { return fmt.Sprint(a.name, "-", i) }
func (a *application) catalogName() string  { return a.name + "-" + a.release.namespace }

func (a *application) setReady(t *testing.T, i int, ready bool) {
	t.Helper()
	must(t, kube.patch(a.release.path("pods/"+a.podName(i)+"/status"), object{"status": podStatus(a.ips[i], ready)}))
}

// lookUp returns the addresses in DNS. A negative answer is no error.
func (a *application) lookUp() ([]string, error) {
	addresses, err := a.resolver.LookupNetIP(context.Background(), "ip4", a.catalogName()+".service.consul.")
	if failure, ok := errors.AsType[*net.DNSError](err); ok && failure.IsNotFound {
		return nil, nil
	}
	var ips []string
	for _, address := range addresses {
		ips = append(ips, address.Unmap().String())
	}
	return ips, err
}

// waitForDNS waits until DNS returns exactly the given addresses, and logs how long the event took to get there.
func (a *application) waitForDNS(t *testing.T, event string, want ...string) {
	t.Helper()
	start := time.Now()
	err := retry(20*time.Millisecond, func() error {
		got, err := a.lookUp()
		if err == nil && !sameElements(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
	if err != nil {
		t.Fatalf("DNS for %s after %s: %v", a.catalogName(), event, err)
	}
	t.Logf("from %s to DNS: %s", event, time.Since(start).Round(time.Millisecond))
}
