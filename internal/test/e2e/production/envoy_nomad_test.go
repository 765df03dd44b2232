//go:build e2e && linux

package production

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// cniNetwork stands in for Nomad's bridge mode, which rejects Debian's plugins because they report no version.
const cniNetwork = `{
  "cniVersion": "0.4.0",
  "name": "mesh",
  "plugins": [
    {"type": "loopback"},
    {"type": "ptp", "ipam": {"type": "host-local", "subnet": "172.26.64.0/24", "routes": [{"dst": "0.0.0.0/0"}]}},
    {"type": "portmap", "capabilities": {"portMappings": true}}
  ]
}`

// connectJob has two groups with Envoy sidecars. The task of web copies the index page of api, or an error, to its own once a second.
const connectJob = `
job "mesh" {
  group "api" {
    network { mode = "cni/mesh" }
    service {
      name = "api"
      port = "8081"
      connect {
        sidecar_service {}
        %[1]s
      }
    }
    task "api" {
      driver = "raw_exec"
      config {
        command = "sh"
        args    = ["-c", "echo v1 > index.html; exec python3 -m http.server --bind 127.0.0.1 8081"]
      }
    }
  }
  group "web" {
    network {
      mode = "cni/mesh"
      port "http" { static = 8080 }
    }
    service {
      name = "web"
      port = "8080"
      connect {
        sidecar_service {
          proxy {
            upstreams {
              destination_name = "api"
              local_bind_port  = 9191
            }
          }
        }
        %[1]s
      }
    }
    task "web" {
      driver = "raw_exec"
      config {
        command = "sh"
        args    = ["-c", "python3 -m http.server 8080 & while sleep 1; do curl -s 127.0.0.1:9191 > new || echo failed > new; mv new index.html; done"]
      }
    }
  }
}
`

// sidecarTask replaces Nomad's default, which needs Docker. The path of the agent's socket is relative to the allocation's directory.
const sidecarTask = `sidecar_task {
  driver = "raw_exec"
  config {
    command = "sh"
    args    = ["-c", "cd .. && exec /usr/local/bin/envoy -c ${NOMAD_SECRETS_DIR}/envoy_bootstrap.json --concurrency 1 --disable-hot-restart"]
  }
}`

// rootSandbox replaces the cgroups with ordinary files, so that Nomad cannot change the machine's. As root, it needs to read these.
const rootSandbox = `
trap exit TERM
mount -t tmpfs none /sys/fs/cgroup && mkdir /sys/fs/cgroup/cpuset && echo 0 >/sys/fs/cgroup/cpuset/cpuset.mems || exit
setsid "$@" &
wait $!
`

// startNomadAsRoot is proccluster.StartDaemon for a Nomad that creates network namespaces, which needs root.
func startNomadAsRoot(h *programHost) proccluster.Daemon {
	networks := filepath.Dir(h.write("cni/mesh.conflist", cniNetwork))
	cni := h.write("cni.hcl", fmt.Sprintf(`client { cni_path = "/usr/lib/cni", cni_config_dir = %q }`, networks))
	command := h.command("nomad", "agent", nomadConfig(h), "-config="+cni, "-data-dir=/run/nomad") // a socket's path must be short
	// Nomad runs consul, which the package lictor-consul provides. PATH may also have a real Consul.
	h.host.run(h.T, "mkdir /run/alias && ln -s /usr/bin/lictor /run/alias/consul")
	command.Env = append(command.Env, "PATH=/run/alias:"+os.Getenv("PATH"))
	command.Wrapper = append(command.Wrapper, "unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--ipc", "sh", "-c", rootSandbox, "sh")
	nomad := proccluster.Daemon{Process: proccluster.NewProcess(h, "nomad", command)}
	nomad.Group = true
	proccluster.Must(h, nomad.Start())
	h.Cleanup(func() {
		if nomad.Running() {
			proccluster.Must(h, nomad.Crash())
		}
	})
	return nomad
}

// TestEnvoyNomad runs a Connect job with the policy and settings of programs.md.
func TestEnvoyNomad(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		h := startEnvoySite(t).meshHost(t, clientAddr)
		nomad := setUpNomad(h.programHost, startNomadAsRoot(h.programHost))
		nomad("job", "run", "-detach", h.write("mesh.nomad.hcl", fmt.Sprintf(connectJob, sidecarTask)))
		h.awaitPassing("api-sidecar-proxy", "", `_nomad-task-\S+`)
		h.awaitPassing("web-sidecar-proxy", "", `_nomad-task-\S+`)

		const callWeb = "curl -s " + clientAddr + ":8080"
		h.await("web cannot reach api without an intention", callWeb, "failed")
		h.run("lictor intention create web api")
		h.await("web reaches api", callWeb, "v1")
		h.run("lictor intention delete web api")
		h.await("web is denied again", callWeb, "failed")

		nomad("job", "stop", "-detach", "-purge", "mesh")
		h.awaitPassing("api-sidecar-proxy", "")
		h.awaitPassing("web-sidecar-proxy", "")
	})
}
