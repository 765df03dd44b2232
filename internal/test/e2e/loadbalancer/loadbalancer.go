// Package loadbalancer tests cluster registration with Consul's Go client behind HAProxy and three real servers, and measures
// 50,000 instances with heartbeats. Run it with make e2e SUITE=loadbalancer and make bench SUITE=heartbeat.
package loadbalancer
