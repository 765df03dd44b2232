// Package production runs the production walkthrough and the task pages of the manual as written.
// Run it with make e2e SUITE=production, as root on Linux. It needs curl, dig, dpkg, ip, jq, chromium, node and prometheus in PATH.
// It prefers Debian's build of Prometheus, which .ci/install provides as prometheus-debian.
//
// The test binary starts again in network, mount and process namespaces of its own, where it has the administrator's address,
// 10.0.0.100. Each host is a network and mount namespace on a bridge, with in-memory overlays over /etc, /usr and /var.
// A shared /etc/hosts stands in for the site's DNS.
//
// A page's commands run in the administrator's shell, unless a directive names hosts: by their addresses, or as "servers" and
// "clients" for those whose agents are running. Each page gets a new shell, so it cannot depend on the shell of another.
//
// The agents are installed by dpkg, from a package that has the scripts, the configuration and the unit of dist. The scripts in
// testdata replace ssh, scp, sudo, apt and systemctl. The systemctl stand-in applies a unit's user, directories, umask, writable paths
// and readiness notification, but not the rest of its sandbox. It restarts nothing, so an agent that crashes fails the test.
//
// The tests named TestDatacenters are a suite of their own, make e2e SUITE=datacenters, which also needs TUN devices.
// The hosts of dc2 are in 10.1.0.0/24 and those of dc3 in 10.2.0.0/24. Datacenters reach each other through package wansim,
// and the administrator reaches every host over the bridge.
//
// The tests named TestEnvoy are the suite envoy-manual. They run the examples of docs/mesh and a Nomad job with a real Envoy and ACLs,
// and also need iptables, python3, Nomad and Debian's CNI plugins. They leave out the examples for the built-in proxy, peering and other CAs.
package production
