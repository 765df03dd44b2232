//go:build e2e && linux

package outside

import (
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// deliveryWait is how long work waits for something that the agent sends at once.
const deliveryWait = 3 * time.Second

// watch adds a watch of a new key, and returns work that changes the key and waits until handled advances.
func (h *host) watch(definition object, handled func() int64) work {
	key := h.name()
	definition["type"], definition["key"] = "key", key
	watches, _ := h.agent.Settings["watches"].([]object)
	h.agent.Settings["watches"] = append(watches, definition)
	return advances(handled, deliveryWait, func() error { return h.agent.Put(key, time.Now().String()) })
}

func (h *host) httpWatch(url string, handled func() int64) work {
	return h.watch(object{"handler_type": "http", "http_handler_config": object{"path": url, "timeout": checkTimeout.String()}}, handled)
}

func watchHandler(scheme string) func(*host, fault) work {
	return func(h *host, f fault) work {
		var requests atomic.Int64
		return h.httpWatch(h.web(f, scheme, func(http.ResponseWriter, *http.Request) { requests.Add(1) }), requests.Load)
	}
}

func watchScript(h *host, f fault) work {
	path, runs := h.program(f, "handler")
	return h.watch(object{"args": []string{path}}, runs)
}

// remoteName stands for a host that is not on loopback. Only the mocks of a proxy and a name server know it.
const remoteName = "app.example.test"

// proxied stages an HTTP proxy, and work that uses it to reach an HTTPS service.
func proxied(use func(h *host, url string, requests func() int64) work) func(*host, fault) work {
	return func(h *host, f fault) work {
		var requests atomic.Int64
		service := h.target("", true, serveHTTP(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
		h.setenv("HTTPS_PROXY", h.web(f, "http", func(w http.ResponseWriter, _ *http.Request) {
			if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = c.Write([]byte("HTTP/1.1 200 OK\r\n\r\n"))
				forward(c, service)
			}
		}))
		return use(h, "https://"+remoteName, requests.Load)
	}
}

var proxiedWatch = (*host).httpWatch

func proxiedCheck(h *host, url string, _ func() int64) work {
	return agentCheck(h, object{"HTTP": url})
}

// execJob runs a program with lictor exec, which a user interrupts after ten seconds.
func execJob(h *host, f fault) work {
	h.agent.Set(object{"disable_remote_exec": false})
	path, runs := h.program(f, "job")
	return advances(runs, 0, func() error {
		command := h.agent.CLI("exec", "-shell=false", path)
		command.Wrapper = []string{"timeout", "--foreground", "--signal=INT", "10"}
		_, err := command.Run()
		return err
	})
}

// autoJoin has a discovery program that finds no address, so that the agent keeps running it.
func autoJoin(h *host, f fault) work {
	h.agent.Set(object{"retry_join_wan": []string{"provider=mock"}, "retry_interval_wan": "1s"})
	return advances(h.programInPath(f, "discover"), deliveryWait, nil)
}

// logged returns a count of a text in an agent's log.
func logged(a *proccluster.Agent, text string) func() int64 {
	return func() int64 { return int64(strings.Count(a.Log(), text)) }
}
