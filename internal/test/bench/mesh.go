//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

const (
	sidecarCount  = 20
	upstreamCount = 10 // the first is app0 for all sidecars
)

type object = map[string]any

// A mesh is a secure cluster with two client agents, on which each of the services app0, app1, ... has an Envoy sidecar.
type mesh struct {
	leader   *agent
	clients  []*agent
	sidecars []*sidecar // without metric tags
	spare    *sidecar   // with the default bootstrap; not started
	releases []func()   // of the ports
}

type sidecar struct {
	*proccluster.Process
	envoyproc.Admin
	upstream *proccluster.API // app0
}

func withMesh(bin string, o options, do func(*mesh) error) error {
	return withSecureCluster(bin, o, func(_ []*agent, lead *agent, certs string) error {
		m := &mesh{leader: lead}
		defer m.stop()
		for _, name := range []string{"c1", "c2"} {
			c, err := joinClient(lead, name, o.secured(certs, "client"), "grpc_tls")
			if err != nil {
				return err
			}
			m.clients = append(m.clients, c)
		}
		if err := m.start(filepath.Join(certs, "consul-agent-ca.pem")); err != nil {
			return err
		}
		return do(m)
	})
}

func (m *mesh) start(caFile string) (err error) {
	defaults := object{"Kind": "proxy-defaults", "Name": "global", "Config": object{"protocol": "http"}}
	if err := errors.Join(m.leader.Call("PUT", "/v1/config", defaults, nil), m.setIntention("allow")); err != nil {
		return err
	}
	for app := range sidecarCount {
		s, err := m.register(app, caFile, object{"envoy_stats_config_json": envoyproc.NoMetricTags})
		if err != nil {
			return err
		}
		m.sidecars = append(m.sidecars, s)
		if err := s.start(); err != nil {
			return err
		}
	}
	m.spare, err = m.register(sidecarCount, caFile, nil)
	return err
}

// register adds a service with its token and its sidecar. The application is the sidecar's own admin interface.
func (m *mesh) register(app int, caFile string, config object) (*sidecar, error) {
	ports, err := m.reserve(2 + upstreamCount)
	if err != nil {
		return nil, err
	}
	admin, public, client, name := ports[0], ports[1], m.clients[app%len(m.clients)], fmt.Sprint("app", app)
	upstreams := []object{{"DestinationName": "app0", "LocalBindPort": ports[2]}}
	for i, port := range ports[3:] {
		upstreams = append(upstreams, object{"DestinationName": fmt.Sprint("app", 1+(app+i)%(sidecarCount-1)), "LocalBindPort": port})
	}
	var token struct{ SecretID string }
	if err := m.leader.Call("PUT", "/v1/acl/token", object{"ServiceIdentities": []object{{"ServiceName": name}}}, &token); err != nil {
		return nil, err
	}
	definition := object{"Name": name, "Port": admin, "Check": object{"TTL": "24h", "Status": "passing"}, "Connect": object{"SidecarService": object{
		"Port": public, "Checks": []object{{"Name": "application", "AliasService": name}}, "Proxy": object{"Upstreams": upstreams, "Config": config}}}}
	err = client.Await(proccluster.Timeout, func() error { // a follower may not have the token yet
		return client.WithToken(token.SecretID).Call("PUT", "/v1/agent/service/register", definition, nil)
	})
	command := client.CLI("connect", "envoy", "-sidecar-for="+name, "-token="+token.SecretID, fmt.Sprint("-admin-bind=127.0.0.1:", admin),
		"-grpc-addr=https://"+client.Addr("grpc_tls"), "-grpc-ca-file="+caFile, "-envoy-binary="+cmp.Or(os.Getenv("ENVOY"), "envoy"),
		"-ignore-envoy-compatibility", "--", "--concurrency", "1", "--log-level", "warn")
	local := func(port int) *proccluster.API { return proccluster.NewAPI(fmt.Sprint("http://127.0.0.1:", port), nil) }
	process := &proccluster.Process{Command: command, Name: "Envoy " + name, LogPath: filepath.Join(client.WorkDir, name+".log")}
	s := &sidecar{Process: process, Admin: envoyproc.Admin{API: local(admin)}, upstream: local(ports[2])}
	s.upstream.Header = map[string][]string{"Connection": {"close"}}
	return s, err
}

func (m *mesh) reserve(count int) (ports []int, err error) {
	for range count {
		port, release, err := testport.Acquire()
		if err != nil {
			return nil, err
		}
		ports, m.releases = append(ports, port), append(m.releases, release)
	}
	return ports, nil
}

func (s *sidecar) start() error {
	if err := s.Start(); err != nil {
		return err
	}
	if err := s.Await(proccluster.Timeout, s.Ready); err != nil {
		return fmt.Errorf("%s is not ready: %w; its log ends:\n%s", s.Name, err, s.LogTail())
	}
	return nil
}

func (m *mesh) setIntention(action string) error {
	return m.leader.Call("PUT", "/v1/config", object{"Kind": "service-intentions", "Name": "*", "Sources": []object{{"Name": "*", "Action": action}}}, nil)
}

func (m *mesh) stop() {
	for _, s := range append(m.sidecars, m.spare) {
		if s == nil {
			continue
		}
		s.Kill()
		if err := s.Err(); err != nil {
			log.Print(err)
		}
	}
	for _, c := range m.clients {
		c.stop()
	}
	for _, release := range m.releases {
		release()
	}
}
