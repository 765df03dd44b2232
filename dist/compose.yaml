# Three servers on one host, with ACLs and gossip encryption but no TLS. See docs/operations/containers.md.
name: lictor

x-server: &server
  image: lictor
  pull_policy: never
  command: [agent, -client=0.0.0.0, -retry-join=server1, -retry-join=server2, -retry-join=server3]
  environment:
    CONSUL_BIND_INTERFACE: eth0
    CONSUL_LOCAL_CONFIG: |
      {
        "server": true,
        "bootstrap_expect": 3,
        "encrypt": "${GOSSIP_KEY:?set it to the output of lictor keygen}",
        "acl": {
          "enabled": true, "default_policy": "deny", "enable_token_persistence": true,
          "tokens": {"agent_recovery": "${RECOVERY_TOKEN:-}"}
        },
        "ui_config": {"enabled": true}
      }
  restart: unless-stopped
  stop_grace_period: 30s
  mem_limit: 1g
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

services:
  server1:
    <<: *server
    hostname: server1
    volumes: ["server1:/consul/data"]
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600/tcp", "127.0.0.1:8600:8600/udp"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/consul/data"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/consul/data"]

volumes:
  server1:
  server2:
  server3:
