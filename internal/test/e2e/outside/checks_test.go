//go:build e2e && linux

package outside

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"lictor/internal/test/kit/testport"
)

const checkTimeout = 2 * time.Second

// A checkRunner registers a check, and returns work that succeeds while the check is passing.
type checkRunner func(h *host, definition object) work

func withSchedule(definition object) object {
	d := object{"Interval": "1s", "Timeout": checkTimeout.String()}
	maps.Copy(d, definition)
	return d
}

type checkState struct{ Status, Output string }

func (c checkState) err() error {
	if c.Status != "passing" {
		return fmt.Errorf("the check is %q: %.200s", c.Status, c.Output)
	}
	return nil
}

func agentCheck(h *host, definition object) work {
	name, definition := h.name(), withSchedule(definition)
	definition["Name"] = name
	return work{
		start: func() error { return h.agent.Call("PUT", "/v1/agent/check/register", definition, nil) },
		try: func() error {
			var checks map[string]checkState
			if err := h.agent.Call("GET", "/v1/agent/checks", nil, &checks); err != nil {
				return err
			}
			return checks[name].err()
		},
	}
}

// externalCheck has the server run the check for a node without an agent.
func externalCheck(h *host, definition object) work {
	h.agent.Set(object{"external_checks": object{"enabled": true, "allowed_cidrs": []string{"127.0.0.1/32"}}})
	name := h.name()
	registration := object{"Node": name, "Address": "127.0.0.1", "NodeMeta": object{"external-node": "true"},
		"Check": object{"CheckID": name, "Name": name, "Definition": withSchedule(definition)}}
	return work{
		start: func() error { return h.agent.Call("PUT", "/v1/catalog/register", registration, nil) },
		try: func() error {
			var checks [1]checkState
			if err := h.agent.Call("GET", "/v1/health/node/"+name, nil, &checks); err != nil {
				return err
			}
			return checks[0].err()
		},
	}
}

// healthy passes HTTP and gRPC checks.
func healthy(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		w.Header().Set("Content-Type", "application/grpc")
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		_, _ = w.Write([]byte{0, 0, 0, 0, 2, 8, 1}) // a message of two bytes, with the status SERVING
	}
}

func urlCheck(scheme string, run checkRunner) func(*host, fault) work {
	return func(h *host, f fault) work {
		return run(h, object{"HTTP": h.web(f, scheme, healthy), "TLSSkipVerify": true})
	}
}

func addressCheck(field, tlsField string, secure bool) func(*host, fault) work {
	return func(h *host, f fault) work {
		return agentCheck(h, object{field: h.target(f, secure, serveHTTP(healthy)), tlsField: secure, "TLSSkipVerify": true})
	}
}

func udpCheck(h *host, f fault) work {
	addr := testport.Addr(h.t)
	h.datagrams(f, "udp", addr, func(request []byte) []byte { return request })
	return agentCheck(h, object{"UDP": addr})
}

func scriptCheck(h *host, f fault) work {
	path, _ := h.program(f, "check")
	return agentCheck(h, object{"Args": []string{path}})
}

// besideScriptCheck adds a healthy service with a script check to w. No script can start while an open file of the agent hangs, but
// the service must stay in discovery, and its check must run again after the repair.
func (h *host) besideScriptCheck(w work) work {
	path, runs := h.program("", "check")
	service := object{"Name": "app", "Check": withSchedule(object{"Args": []string{path}, "Timeout": "4s", "DeregisterCriticalServiceAfter": "1m"})}
	discovered := func() error {
		var instances []object
		err := h.agent.Call("GET", "/v1/health/service/app?passing", nil, &instances)
		if err == nil && len(instances) != 1 {
			err = errors.New("the healthy service is not in discovery")
		}
		return err
	}
	return work{
		start: func() error { return h.agent.Call("PUT", "/v1/agent/service/register", service, nil) },
		try: func() error {
			if err := w.try(); err != nil {
				return err
			}
			return errors.Join(advances(runs, deliveryWait, nil).try(), discovered())
		},
		bounded: discovered,
	}
}

func osServiceCheck(h *host, f fault) work {
	h.programInPath(f, "systemctl")
	return agentCheck(h, object{"OSService": "app"})
}

// docker is a mock of the Docker daemon. As with the real one, a command keeps running when its client disconnects.
type docker struct {
	mu      sync.Mutex // guards the fields below
	stalled bool
	created int
	running map[string]bool
}

func (d *docker) stall(stalled bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stalled, d.running = stalled, map[string]bool{}
}

func (d *docker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	if d.respond(w, strings.Split(r.URL.Path, "/")) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}
}

// respond serves /containers/ID/exec, /exec/ID/start and /exec/ID/json. It reports whether it has started a command that stalls.
func (d *docker) respond(w http.ResponseWriter, path []string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch id, action := path[len(path)-2], path[len(path)-1]; {
	case action == "exec":
		d.created++
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, `{"Id": "e%d"}`, d.created)
	case action == "start" && d.stalled:
		d.running[id] = true
		return true
	case action == "json" && d.running[id]:
		fmt.Fprint(w, `{"Running": true, "ExitCode": null}`)
	case action == "json":
		fmt.Fprint(w, `{"Running": false, "ExitCode": 0}`)
	}
	return false
}

func (h *host) dockerCheck(f fault, d *docker) work {
	h.setenv("DOCKER_HOST", "tcp://"+h.target(f, false, serveHTTP(d.ServeHTTP)))
	return agentCheck(h, object{"DockerContainerID": "app", "Args": []string{"probe"}})
}

func dockerDaemon(h *host, f fault) work { return h.dockerCheck(f, new(docker)) }

func dockerCommand(h *host, _ fault) work {
	d := new(docker)
	h.onFault(func() { d.stall(true) }, func() { d.stall(false) })
	w := h.dockerCheck("", d)
	w.bounded = func() error {
		d.mu.Lock()
		defer d.mu.Unlock()
		if len(d.running) > maxProcesses {
			return fmt.Errorf("%d copies of the command are running in the container", len(d.running))
		}
		return nil
	}
	return w
}
