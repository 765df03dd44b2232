//go:build e2e && linux

package production

import (
	"errors"
	"fmt"
	"strings"

	"lictor/internal/test/kit/proccluster"
)

// nomadAgent is a server and client in one process. It neither checks for updates nor queries a cloud's metadata address.
const nomadAgent = `
data_dir             = %q
disable_update_check = true
bind_addr            = %q
server {
  enabled          = true
  bootstrap_expect = 1
  heartbeat_grace  = "5m"
}
client {
  enabled           = true
  network_interface = "eth0"
  cpu_total_compute = 4000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
    "driver.allowlist"     = "raw_exec"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}
`

// nomadJob serves the value of the key NAME/greeting at /greeting. Its arguments are the name and the port.
const nomadJob = `
job "%[1]s" {
  group "web" {
    network {
      port "http" { static = %[2]d }
    }
    service {
      name = "%[1]s"
      port = "http"
      tags = ["job"]
      check {
        type     = "http"
        path     = "/greeting"
        interval = "2s"
        timeout  = "30s"
      }
    }
    task "web" {
      driver = "raw_exec"
      consul {}
      config {
        command = "python3"
        args    = ["-m", "http.server", "--directory=${NOMAD_TASK_DIR}", "%[2]d"]
      }
      template {
        data        = "{{ key \"%[1]s/greeting\" }}"
        destination = "local/greeting"
        change_mode = "noop"
      }
    }
  }
}
`

// nomadConfig returns the flag for Nomad's configuration, which includes the documented settings.
func nomadConfig(h *programHost) string {
	return "-config=" + h.write("nomad.hcl", fmt.Sprintf(nomadAgent, h.dir+"/data", clientAddr)+h.settings("nomad.hcl"))
}

// awaitNomad waits until Nomad has a leader. It returns a function that runs a command of Nomad's CLI.
func awaitNomad(h *programHost, nomad proccluster.Daemon) func(args ...string) {
	run := func(args ...string) {
		h.Helper()
		command := h.command("nomad", args...)
		command.Env = append(command.Env, "NOMAD_ADDR=http://"+clientAddr+":4646",
			"CONSUL_HTTP_ADDR=https://127.0.0.1:8501", "CONSUL_CACERT="+h.caFile, "CONSUL_HTTP_TOKEN="+h.agent.Token)
		_, err := command.Run()
		proccluster.Must(h, err)
	}
	h.awaitPassing("nomad", "rpc", `_nomad-server-\S+`)
	h.awaitPassing("nomad-client", "http", `_nomad-client-\S+`)
	// Nomad's checks pass before it has a leader, which creates the key that signs workload identities.
	h.await(nomad, "Nomad has a signing key", func() error {
		var jwks struct{ Keys []any }
		if err := h.api(4646).Call("GET", "/.well-known/jwks.json", nil, &jwks); err != nil {
			return err
		}
		if len(jwks.Keys) == 0 {
			return errors.New("its JWKS is empty")
		}
		return nil
	})
	return run
}

// setUpNomad is awaitNomad, and also sets up workload identity.
func setUpNomad(h *programHost, nomad proccluster.Daemon) func(args ...string) {
	run := awaitNomad(h, nomad)
	run(strings.Fields(h.fromPage(programsPage, `(?m)^nomad (setup consul .*)$`))...)
	return run
}

func testNomad(h *programHost) {
	nomad := h.start("nomad", "nomad", "agent", nomadConfig(h))
	run := setUpNomad(h, nomad)
	greet := func(job string, port int, greeting string) {
		h.Helper()
		h.eventually("the key is written", func() error { return h.agent.Put(job+"/greeting", greeting) })
		h.await(nomad, "the template has the key's value", func() error { return hasBody(h.api(port), "/greeting", greeting) })
	}
	runJob := func(job string, port int) {
		h.Helper()
		run("job", "run", "-detach", h.write(job+".nomad.hcl", fmt.Sprintf(nomadJob, job, port)))
		greet(job, port, "first")
		h.awaitPassing(job, "job", `_nomad-task-\S+`)
	}

	runJob("early", 7001)
	greet("early", 7001, "second")
	var tokens []struct{ AccessorID string }
	proccluster.Must(h, h.agent.Call("GET", "/v1/acl/tokens?authmethod=nomad-workloads", nil, &tokens))
	if len(tokens) < 2 { // a retried login leaves another token
		h.Errorf("the job logged in for %d tokens, want one for its service and one for its task", len(tokens))
	}

	h.leaderChange()
	greet("early", 7001, "third")
	h.awaitPassing("early", "job", `_nomad-task-\S+`)
	runJob("late", 7002)

	var allocations []struct {
		ClientStatus string
		TaskStates   map[string]struct{ Restarts int }
	}
	proccluster.Must(h, h.api(4646).Call("GET", "/v1/job/early/allocations", nil, &allocations))
	if len(allocations) != 1 || allocations[0].ClientStatus != "running" || allocations[0].TaskStates["web"].Restarts != 0 {
		h.Errorf("the job was restarted or rescheduled: its allocations are %+v", allocations)
	}

	run("job", "stop", "-detach", "-purge", "early")
	h.eventually("the stopped job's service is deregistered", func() error { return hasBody(h.agent, "/v1/catalog/service/early", "[]") })
}
