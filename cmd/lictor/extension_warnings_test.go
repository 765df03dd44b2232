package main

import "testing"

func authzExtension(target string) string {
	return `"EnvoyExtensions":[{"Name":"builtin/ext-authz","Arguments":{"ProxyType":"connect-proxy","Config":{"GrpcService":{"Target":{` + target + `}}}}}]`
}

func TestConfigWriteWarnsOfUnsupportedExtensions(t *testing.T) {
	t.Parallel()
	m := newWarningMesh(t)
	m.expectWarnings("root", "service-defaults", "api", authzExtension(`"URI":"127.0.0.1:9191"`))
	m.expectWarnings("root", "proxy-defaults", "global", `"EnvoyExtensions":[{"Name":"builtin/wasm","Arguments":{"PluginConfig":{}}}]`,
		"EnvoyExtensions[0][builtin/wasm]: ...connect-proxy deny all inbound")
	m.expectWarnings("root", "proxy-defaults", "global", `"EnvoyExtensions":[{"Name":"builtin/otel-access-logging","Arguments":{"Config":{}}}]`,
		"EnvoyExtensions[0][builtin/otel-access-logging]: ...Envoy runs without this extension")
}
