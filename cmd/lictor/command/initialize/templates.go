package initialize

import (
	"strconv"
	"strings"
	"text/template"

	"lictor/cmd/lictor/cli"
)

func newTemplate(text string) *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{"list": hclList, "shell": cli.ShellWord}).Parse(text))
}

// hclList formats a list of strings.
func hclList(all []string) string {
	var quoted []string
	for _, s := range all {
		quoted = append(quoted, strconv.Quote(s))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// productionHeader begins the configuration of each agent of a production cluster. It identifies such a cluster
// if the Prometheus targets have been deleted.
const productionHeader = "# Written by lictor init -production."

var configuration = newTemplate(`{{if .Production}}` + productionHeader + `
#{{else}}# Written by lictor init.{{end}} Traffic is encrypted and verified, and ACLs deny by default.
node_name  = "{{.Name}}"
datacenter = "{{.Datacenter}}"
domain     = "{{.Domain}}"
data_dir   = "{{.DataDir}}"
server     = {{.Server}}
{{if and .Server .Expect}}bootstrap_expect = {{.Expect}}
{{end}}{{if .Address}}bind_addr = "{{.Address}}"
{{end}}{{if .Guessed}}# Replace these placeholders with the names or addresses of all servers.
{{end}}retry_join = {{list .Join}}
{{if .Primary}}
# Tokens, policies and config entries are replicated from {{.Primary}} over the WAN.
primary_datacenter = "{{.Primary}}"{{if .Server}}
retry_join_wan     = {{list .JoinWAN}}{{end}}
{{end}}
encrypt                 = "{{.GossipKey}}"
encrypt_verify_incoming = true
encrypt_verify_outgoing = true

{{if .Production}}# HTTPS and DNS listen on these addresses. DNS has no authentication: limit port 8600 with a firewall, or set addresses.dns.
client_addr = "127.0.0.1{{if ne .Address "127.0.0.1"}} {{.Address}}{{end}}"
{{else}}# The API listens only on loopback, with HTTPS. Change client_addr to allow remote clients.
client_addr = "127.0.0.1"
{{end -}}
ports {
  http     = -1
  https    = 8501
  grpc     = -1
  grpc_tls = -1
}

tls {
  defaults {
    ca_file         = "{{.ConfigDir}}/ca.pem"
    cert_file       = "{{.ConfigDir}}/cert.pem"
    key_file        = "{{.ConfigDir}}/key.pem"
    verify_incoming = true
    verify_outgoing = true
    tls_min_version = "TLSv1_2"
  }
  internal_rpc {
    verify_server_hostname = true
  }
{{- if .Production}}
  # Browsers, Prometheus and applications need an ACL token, but no client certificate.
  https {
    verify_incoming = false
  }
{{- end}}
}
{{if and .Production .Server}}
ui_config {
  enabled = true
}
{{end}}
acl {
  enabled                   = true
  default_policy            = "deny"
  enable_strict_permissions = true
  enable_token_persistence  = true
{{if and .Primary .Server}}  enable_token_replication  = true
{{end}}
  # Gives access to this agent's own endpoints, such as join and members, while the servers cannot verify tokens.
  tokens {
    agent_recovery = "{{.RecoveryToken}}"
  }
}
`)

// backupDir is writable under dist/lictor.service, and survives the deletion of the data directory.
const backupDir = "/var/backups/lictor"

const backupConfiguration = `# The leader saves snapshots. Keep this file the same on all servers: lictor init add copies it to new ones.
# Mount shared storage at the path, or replace local_storage with aws_storage, so that backups outlive the servers.
snapshot_agent {
  snapshot {
    interval = "1h"
    retain   = 30
  }
  local_storage {
    path = "` + backupDir + `"
  }
}
`

var tokenConfiguration = newTemplate(`# Written by lictor init, which overwrites changes. lictor init tokens creates these tokens in the cluster.
acl {
  tokens {
{{- range $name, $secret := .}}
    {{$name}} = "{{$secret}}"
{{- end}}
  }
}
`)

var environment = newTemplate(`# CLI settings for a cluster host. Load them with: . {{shell .ConfigDir}}/cli.env
export CONSUL_HTTP_ADDR=https://127.0.0.1:8501
export CONSUL_CACERT={{shell .ConfigDir}}/ca.pem
export CONSUL_CLIENT_CERT={{shell .ConfigDir}}/cli.pem
export CONSUL_CLIENT_KEY={{shell .ConfigDir}}/cli-key.pem
`)

var nextSteps = newTemplate(`How to start this cluster

Its API and DNS listen only on loopback. For a cluster with the web UI, Prometheus and backups, run lictor init -production instead.

1. Move {{.CADir}}/ca-key.pem to secure storage, off the agent hosts. Anyone with this key can impersonate a server.
   You need it only to issue more certificates.
{{if .Guessed}}
2. Set retry_join in each lictor.hcl to the real server addresses.
{{else}}
2. The server addresses are already set in retry_join.
{{end}}
3. Copy each directory (server-1 and so on) to its host, as {{.ConfigDir}}, owned by the user that runs the agent. Preserve the file
   modes: only the owner may read the keys and lictor.hcl. Never use one directory for two hosts.
   Copy cli/ to {{.ConfigDir}} on the hosts you administer the cluster from.

4. Start the agents, servers first, in any order:

     lictor agent -config-dir {{shell .ConfigDir}}

   The servers elect a leader when all {{.Expect}} have joined.

{{if .Primary}}5. The servers of both datacenters must reach each other on ports 8300 (TCP) and 8302 (TCP and UDP). If only 8300 is open, add
   gossip_wan { transport = "tls" } to lictor.hcl on every server and restart them.
   ACLs are replicated from {{.Primary}}. Create one replication token there for all secondary datacenters:

     lictor acl policy create -name=replication \
       -rules='acl = "write" operator = "write" service_prefix "" { policy = "read" intentions = "read" }'
     lictor acl token create -description=replication -policy-name=replication

   Set it on each server here. Until then they resolve tokens in {{.Primary}}, so use a management token from there:

     . {{shell .ConfigDir}}/cli.env
     export CONSUL_HTTP_TOKEN=...
     lictor acl set-agent-token replication ...the SecretID that was printed
{{else}}5. Bootstrap ACLs once, on any server. This creates a management token: protect it like the CA key.

     . {{shell .ConfigDir}}/cli.env
     lictor acl bootstrap
     export CONSUL_HTTP_TOKEN=...the SecretID that was printed
{{end}}
6. Give each agent its own token for registering its node. For server-1:

     lictor acl token create -description server-1 -node-identity server-1:{{.Datacenter}}
     lictor acl set-agent-token agent ...its SecretID

   Run the second command on that agent's host. The token is persisted in the data directory.

7. Give DNS a token. Without one, every service is NXDOMAIN. Agents can share it, so run only the second command on each host:

     lictor acl token create -description DNS -templated-policy builtin/dns
     lictor acl set-agent-token dns ...its SecretID

8. Look up the servers, and check for insecure settings:

     dig @127.0.0.1 -p 8600 consul.service.{{.Domain}}
     lictor check-security

One command can replace steps 5 to 7. Run it in this directory, with a tunnel to a server{{if .Primary}} of {{.Primary}}{{end}}.
Then copy the new tokens.hcl of each agent to its host, and reload the agent.

     ssh -fN -L 8501:127.0.0.1:8501 SERVER
     lictor init tokens -dir=.{{.Beside}}

Later:
- Add an agent: lictor init add -dir=.{{.Beside}} -client -address=IP, or with -server. Then do steps 3, 4, 6 and 7 for it.
- Renew the certificates before they expire: lictor init renew. Copy them to the hosts; agents load them within seconds.
- Rotate the gossip key and the CA: lictor init rotate-gossip-key and lictor init rotate-ca.
- If an agent cannot verify your token during an outage, pass the agent_recovery token from its lictor.hcl with -token.
- Browsers have no client certificate. To use the web UI, set tls { https { verify_incoming = false } } and
  ui_config { enabled = true } on one agent; ACL tokens are still required.
`)

var productionSteps = newTemplate(`How to start this cluster

This directory holds every secret of the cluster. Keep it off the agents' hosts, and keep an encrypted copy.
Run the commands below in it. docs/operations/cluster-directory.md explains them.

1. Install Lictor's package on each host.

2. Copy each agent's files, and start the agents:

     for host in $(lictor init hosts -dir=.); do lictor init archive -dir=. $host | ssh $host sudo tar -x -C /; done
     for host in $(lictor init hosts -dir=.); do ssh $host sudo systemctl enable --now --no-block lictor; done

   With other tools, copy the agent's directory (server-1 and so on) to {{.ConfigDir}}, readable only by the agent's user.
   On servers, create ` + backupDir + ` for that user. Then run lictor agent -config-dir {{shell .ConfigDir}}
{{if .Primary}}
   The servers of both datacenters must reach each other on ports 8300 (TCP) and 8302 (TCP and UDP).
{{end}}
3. Create the ACL tokens{{if not .Primary}} right away. Until then, anyone who reaches port 8501 could bootstrap ACLs first{{end}}:

     lictor init tokens -dir=.{{.Beside}}

4. Point your shell at the cluster, look up the servers, and check for insecure settings:

     eval "$(lictor init env -dir=.{{.Beside}})"
     dig @{{index .Join 0}} -p 8600 consul.service.{{.Domain}}
     lictor check-security

5. Configure Prometheus. If it has other jobs, merge the file instead of copying it.

     lictor init archive -dir=. prometheus | ssh PROMETHEUS sudo tar -x -C /
     ssh PROMETHEUS sudo cp -b ` + prometheusDir + `/prometheus.yaml /etc/prometheus/prometheus.yml
     ssh PROMETHEUS sudo systemctl restart prometheus

6. Import cli/ca.pem into your browser, open /ui/ on port 8501 of a server with HTTPS, and log in with the token in ui.token.

Later:
- Add and remove agents: lictor init add and lictor init remove.
- Renew the certificates before they expire: lictor init renew.
- Rotate the gossip key and the CA: lictor init rotate-gossip-key and lictor init rotate-ca.
- If an agent cannot verify your token during an outage, pass the agent_recovery token from its lictor.hcl with -token.
`)
