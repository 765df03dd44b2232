// Package vault tests the Vault CA provider with a real Vault, real agents and real proxies. Run it with "make e2e SUITE=vault".
// Without the build tag e2e, it only checks that package fakevault behaves as the real Vault does in those tests.
package vault
