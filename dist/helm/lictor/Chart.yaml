apiVersion: v2
name: lictor
description: Consul-compatible service discovery, with ACLs, TLS, gossip encryption and catalog sync
type: application
# dist/release replaces both versions.
version: 0.0.0
appVersion: VERSION
kubeVersion: ">=1.27.0-0"
