package setup

import (
	"text/template"
)

var configuration = template.Must(template.New("lictor.hcl").Parse(`# Written by lictor init. Traffic is encrypted and verified, and ACLs deny by default.
node_name  = "{{.Name}}"
datacenter = "{{.Datacenter}}"
domain     = "{{.Domain}}"
data_dir   = "{{.DataDir}}"
server     = {{.Server}}
{{if .Server}}bootstrap_expect = {{.Servers}}
{{end}}{{if .Address}}bind_addr = "{{.Address}}"
{{end}}{{if .Guessed}}# Replace these placeholders with the names or addresses of all servers.
{{end}}retry_join = [{{.Join}}]
{{if .Primary}}
# Tokens, policies and config entries are replicated from {{.Primary}} over the WAN.
primary_datacenter = "{{.Primary}}"{{if .Server}}
retry_join_wan     = [{{.JoinWAN}}]{{end}}
{{end}}
encrypt                 = "{{.Key}}"
encrypt_verify_incoming = true
encrypt_verify_outgoing = true

# The API listens only on loopback, with HTTPS. Change client_addr to allow remote clients.
client_addr = "127.0.0.1"
ports {
  http     = -1
  https    = 8501
  grpc     = -1
  grpc_tls = -1
}

tls {
  defaults {
    ca_file         = "{{.Dir}}/ca.pem"
    cert_file       = "{{.Dir}}/cert.pem"
    key_file        = "{{.Dir}}/key.pem"
    verify_incoming = true
    verify_outgoing = true
    tls_min_version = "TLSv1_2"
  }
  internal_rpc {
    verify_server_hostname = true
  }
}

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
`))

var environment = template.Must(template.New("cli.env").Parse(`# CLI settings for a cluster host. Load them with: . {{.Dir}}/cli.env
export CONSUL_HTTP_ADDR=https://127.0.0.1:8501
export CONSUL_CACERT={{.Dir}}/ca.pem
export CONSUL_CLIENT_CERT={{.Dir}}/cli.pem
export CONSUL_CLIENT_KEY={{.Dir}}/cli-key.pem
`))

var nextSteps = template.Must(template.New("NEXT-STEPS.txt").Parse(`How to start this cluster

1. Move {{.CA}}/ca-key.pem to secure storage, off the agent hosts. Anyone with this key can impersonate a server.
   You need it only to issue more certificates.
{{if .Guessed}}
2. Set retry_join in each lictor.hcl to the real server addresses.
{{else}}
2. The server addresses are already set in retry_join.
{{end}}
3. Copy each directory (server-1 and so on) to its host, as {{.Dir}}, owned by the user that runs the agent. Preserve the file
   modes: only the owner may read the keys and lictor.hcl. Never use one directory for two hosts.
   Copy cli/ to {{.Dir}} on the hosts you administer the cluster from.

4. Start the agents, servers first, in any order:

     lictor agent -config-dir {{.Dir}}/lictor.hcl

   The servers elect a leader when all {{.Servers}} have joined.

{{if .Primary}}5. The servers of both datacenters must reach each other on ports 8300 (TCP) and 8302 (TCP and UDP). If only 8300 is open, add
   gossip_wan { transport = "tls" } to lictor.hcl on every server and restart them.
   ACLs are replicated from {{.Primary}}. Create one replication token there for all secondary datacenters:

     lictor acl policy create -name=replication \
       -rules='acl = "write" operator = "write" service_prefix "" { policy = "read" intentions = "read" }'
     lictor acl token create -description=replication -policy-name=replication

   Set it on each server here. Until then they resolve tokens in {{.Primary}}, so use a management token from there:

     . {{.Dir}}/cli.env
     export CONSUL_HTTP_TOKEN=...
     lictor acl set-agent-token replication ...the SecretID that was printed
{{else}}5. Bootstrap ACLs once, on any server. This creates a management token: protect it like the CA key.

     . {{.Dir}}/cli.env
     lictor acl bootstrap
     export CONSUL_HTTP_TOKEN=...the SecretID that was printed
{{end}}
6. Give each agent its own token for registering its node. For server-1:

     lictor acl token create -description server-1 -node-identity server-1:{{.Datacenter}}
     lictor acl set-agent-token agent ...its SecretID

   Run the second command on that agent's host. The token is persisted in the data directory.

7. Check for insecure settings:

     lictor check-security

Later:
- Add an agent: lictor tls cert create -client -dc={{.Datacenter}} -domain={{.Domain}} -ca={{.CA}}/ca.pem -key={{.CA}}/ca-key.pem
- Replace cert.pem and key.pem before the certificate expires. Agents reload them automatically within seconds.
- Rotate the gossip key: lictor keygen, then lictor keyring -install, -use and -remove. Agents persist the keyring;
  also update encrypt in lictor.hcl for new agents.
- If an agent cannot verify your token during an outage, pass the agent_recovery token from its lictor.hcl with -token.
- Browsers have no client certificate. To use the web UI, set tls { https { verify_incoming = false } } and
  ui_config { enabled = true } on one agent; ACL tokens are still required.
`))
