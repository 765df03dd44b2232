//go:build e2e && linux

package envoy

import (
	"bytes"
	"crypto/x509"
	"errors"
	"maps"
	"testing"
)

// A scene is a mesh in which web calls every service.
type scene struct {
	*mesh
	web      *proxy
	services map[string]*proxy
}

func startScene(t *testing.T, o options, d destination) scene {
	m := startMesh(t, o)
	services := d(m)
	return scene{m, m.startWeb(), services}
}

// TestRoutineWork checks guarantee 12 for sidecars: no request fails, and no connection closes.
func TestRoutineWork(t *testing.T) { checkRoutineWork(t, destinations()["sidecar"], releaseCanary) }

func TestRoutineChangesAtTerminatingGateway(t *testing.T) {
	checkRoutineWork(t, destinations()["terminating_gateway"], nil)
}

func TestSecondLinkClosesNoConnection(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{drain: shortDrain})
	m.registerExternal("external", "db", startApplication(t, "tcp").port, "passing")
	m.registerExternal("external", "api", startApplication(t, "http").port, "passing")
	db, api := object{"Name": "db"}, object{"Name": "api"}
	link := func(links ...object) { m.write("terminating-gateway", "terminating", object{"Services": links}) }
	link(db)
	gateway := m.startGateway("terminating")
	s := scene{m, m.startWeb(), map[string]*proxy{"db": gateway}}
	awaitAllowed(t, s.web.dial, tcpStream())

	l := startLoad(t, s.web.dial, tcpStream())
	link(db, api)
	awaitAllowed(t, s.web.dial, httpRequests())
	s.awaitIncrease(gateway.Envoy, func() { link(db) }, `^listener_manager\.lds\.update_success$`)
	l.outlastDrain(m)
}

func TestRoutineChangesAtOwnListener(t *testing.T) {
	checkRoutineWork(t, destinations()["own_listener"], nil)
}

func checkRoutineWork(t *testing.T, d destination, canary func(scene)) {
	changes := map[string]func(scene){"restart": restartAgents, "root_rotation": rotateRoot, "new_allow": allowAnotherCaller}
	if canary != nil {
		changes["canary"] = canary
	}
	forEach(t, changes, func(t *testing.T, change func(scene)) {
		change(startScene(t, options{drain: shortDrain}, d))
	})
}

// releaseCanary follows the manual for the HTTP and the gRPC service, and then removes its config entries.
func releaseCanary(s scene) {
	l := startLoad(s.t, s.web.dial, allProtocols()...)
	names := []string{"api", "rpc"}
	reroute := func(change func(service string)) {
		s.awaitIncrease(s.web.Envoy, func() {
			for _, service := range names {
				change(service)
			}
		}, `^http\.upstream\.api\..*\.config_reload$`, `^http\.upstream\.rpc\..*\.config_reload$`)
		l.runFor(0)
	}
	split := func(percent int) {
		reroute(func(service string) {
			s.write("service-splitter", service, object{"Splits": []object{
				{"Weight": 100 - percent, "ServiceSubset": "v1"}, {"Weight": percent, "ServiceSubset": "v2"}}})
		})
	}
	reroute(func(service string) {
		s.write("service-resolver", service, object{"DefaultSubset": "v1", "Subsets": object{
			"v1": object{"Filter": "Service.Meta.version == v1"}, "v2": object{"Filter": "Service.Meta.version == v2"}}})
	})
	var canaries []*application
	for _, service := range names {
		canaries = append(canaries, s.startSidecar(instance{service: service, id: service + "-v2", version: "v2"}).app)
	}
	for _, service := range names {
		s.awaitHealthy(service, 2)
	}
	for _, percent := range []int{10, 50, 100} {
		split(percent)
		for _, canary := range canaries {
			canary.serves(s.t)
		}
	}
	for _, kind := range []string{"service-splitter", "service-resolver"} {
		reroute(func(service string) { must(s.t, s.Call("DELETE", "/v1/config/"+kind+"/"+service, nil, nil)) })
	}
	s.services["api"].app.serves(s.t)
	l.outlastDrain(s.mesh)
}

func (m *mesh) awaitHealthy(service string, n int64) {
	m.t.Helper()
	eventually(m.t, service+" is healthy", func() error {
		var instances []struct{}
		err := m.Call("GET", "/v1/health/connect/"+service+"?passing", nil, &instances)
		return errors.Join(err, atLeast(int64(len(instances)), n))
	})
}

// restartAgents also renews every leaf certificate, because an agent keeps them only in memory.
func restartAgents(s scene) {
	l := startLoad(s.t, s.web.dial, allProtocols()...)
	s.restart(s.server)
	s.awaitRenewal(func() { s.restart(s.Agent) }, anyRenewal)
	l.outlastDrain(s.mesh)
}

// rotateRoot takes up to 30 s, over which the agent spreads the renewals.
func rotateRoot(s scene) {
	l := startLoad(s.t, s.web.dial, allProtocols()...)
	s.awaitRenewal(func() {
		s.put("connect/ca/configuration", object{"Provider": "consul", "Config": object{"PrivateKeyType": "ec", "PrivateKeyBits": 384}})
	}, func(before, now *x509.Certificate) bool {
		return !bytes.Equal(now.AuthorityKeyId, before.AuthorityKeyId)
	})
	l.outlastDrain(s.mesh)
}

func anyRenewal(before, now *x509.Certificate) bool { return !now.Equal(before) }

// awaitRenewal runs a change, and waits until every proxy presents a renewed certificate.
func (s scene) awaitRenewal(change func(), renewed func(before, now *x509.Certificate) bool) {
	s.t.Helper()
	proxies := maps.Clone(s.services)
	proxies["web"] = s.web
	dial := s.native("web", proxies)
	before := map[string]*x509.Certificate{}
	for service := range proxies {
		var err error
		before[service], err = certificate(dial, service)
		must(s.t, err)
	}
	change()
	for service := range proxies {
		eventually(s.t, "the proxy of "+service+" has a new certificate", func() error {
			now, err := certificate(dial, service)
			if err == nil && !renewed(before[service], now) {
				return errors.New("it has the old one")
			}
			return err
		})
	}
}

func allowAnotherCaller(s scene) {
	l := startLoad(s.t, s.web.dial, allProtocols()...)
	other := s.native("other", s.services)
	awaitDenied(s.t, other, allProtocols()...)
	s.allow("web", "other")
	awaitAllowed(s.t, other, allProtocols()...)
	l.outlastDrain(s.mesh)
	awaitAllowed(s.t, s.web.dial, allProtocols()...)
}
