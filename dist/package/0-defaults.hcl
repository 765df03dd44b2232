# The agent loads the files in this directory in alphabetical order, so later files override this one.
# Check them with `lictor validate /etc/lictor.d`. `lictor cluster create` and `lictor cluster join` set up a cluster with TLS and ACLs.
data_dir = "/var/lib/lictor"

# For a single server on loopback:
#server           = true
#bootstrap_expect = 1
#bind_addr        = "127.0.0.1"

# For a client agent, set retry_join to the addresses of the servers, such as ["10.0.0.1", "10.0.0.2"].
