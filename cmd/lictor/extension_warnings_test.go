package main

import "testing"

func authzExtension(target string) string {
	return `"EnvoyExtensions":[{"Name":"builtin/ext-authz","Arguments":{"ProxyType":"connect-proxy","Config":{"GrpcService":{"Target":{` + target + `}}}}}]`
}

func TestConfigWriteWarnsOfInvalidExtensions(t *testing.T) {
	t.Parallel()
	m := newWarningMesh(t)
	const authz = "EnvoyExtensions[0][builtin/ext-authz]: ..."
	m.expectWarnings("root", "service-defaults", "api", authzExtension(`"URI":"127.0.0.1:9191"`))
	m.expectWarnings("root", "service-defaults", "api", authzExtension(`"URI":"127.0.0.1"`), authz+"URI")
	m.expectWarnings("root", "proxy-defaults", "global", authzExtension(""), authz+"connect-proxy deny all inbound traffic")
	m.expectWarnings("root", "proxy-defaults", "global", `"EnvoyExtensions":[{"Name":"builtin/property-override","Arguments":{"Patches":[]}}]`,
		"EnvoyExtensions[0][builtin/property-override]: ...Envoy runs without this extension")
}
