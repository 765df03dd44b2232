# A single server on loopback. `lictor validate dist/example` checks this directory; docs/reference/config.md has all keys.
server           = true
bootstrap_expect = 1
datacenter       = "dc1"
data_dir         = "/var/lib/lictor"
bind_addr        = "127.0.0.1" # gossip and RPC; this example neither encrypts nor authenticates them
client_addr      = "127.0.0.1" # HTTP 8500 and DNS 8600; 0.0.0.0 exposes both on all interfaces

log_level = "INFO"
ui_config { enabled = true }

# Allow script checks from configuration files only, not from the HTTP API.
enable_local_script_checks = true

dns_config {
  service_ttl { "*" = "0s" } # how long resolvers may cache service lookups
}
