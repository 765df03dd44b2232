// Package kubernetes tests the Helm chart and `lictor-k8s sync` against a real Kubernetes control plane.
// Run it as root with `make e2e SUITE=kubernetes`. It needs ip, etcd, kube-apiserver, kube-controller-manager, kube-scheduler,
// kubectl, helm and coredns in PATH; .ci/install names the conda-forge packages.
//
// There is no container runtime. A stand-in for the kubelet runs bin/lictor and bin/lictor-k8s in a chroot, with the pod's
// network namespace, user, environment, volumes, probes, preStop hook and grace period. It leaves pods of other images to the test.
// For `make e2e SUITE=helm-calendar`, it runs binaries whose clocks move, and updates the volumes of Secrets.
// A stand-in for kube-proxy forwards TCP connections from cluster IPs to ready endpoints.
// All processes, addresses and files are in PID, network and mount namespaces that end with the test.
//
// To try things by hand, run `make e2e SUITE=kubernetes KEEP=1`, with RUN=None for an empty cluster. After the tests it prints an
// nsenter command, which opens a shell where kubectl and helm work and where pod and cluster IPs are reachable.
// `kubectl logs` and `kubectl exec` do not work: the logs are in the directory logs. Press Ctrl+C in the first terminal to remove everything.
package kubernetes
