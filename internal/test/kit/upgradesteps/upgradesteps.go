// Package upgradesteps tries the steps on which "operator upgrade check" and "migrate check" block, with real processes.
// The suites upgrade and migration share its cases. They need Linux and iproute2.
package upgradesteps
