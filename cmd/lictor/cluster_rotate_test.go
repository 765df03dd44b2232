package main

import (
	"fmt"
	"testing"

	"lictor/internal/test/kit/tier"
)

func TestRotationKeepsTheCAOfClientCertificates(t *testing.T) {
	tier.Slow(t)
	s := newEnrolledHost(t, "server-1")
	s.lictor("cluster adopt", 1, "verify_incoming", "Nothing was changed")
	s.write("etc/grpc.hcl", fmt.Sprintf(`ports { grpc_tls = %d } tls { grpc { verify_incoming = true } }`, freePorts(t, 1)...))
	s.create("")
	const finish = "cluster rotate-ca finish"
	refused := func() {
		s.lictor("cluster rotate-ca trust", 0, "with both CAs before the switch step")
		s.lictor(finish, 1, "switch first")
		s.await("cluster rotate-ca switch", "The new CA")
		s.await("cluster status -format=json", `"Current": true`)
		s.lictor(finish, 1, "tls.grpc.verify_incoming", "tls.grpc.ca_file", "-force")
	}
	refused()
	s.lictor(finish+" -force", 0)
	s.lictor(finish, 0) // a repeat changes nothing
	refused()
	s.write("etc/remedy.hcl", fmt.Sprintf(`tls { grpc { ca_file = %q } }`, s.path("out/ca.pem")))
	s.lictor("reload -token="+s.token, 0)
	s.lictor(finish, 0)

	const operator = "5f3a7c1e-0000-4000-8000-000000000001"
	s.write("rules", `acl = "write" operator = "write"`)
	s.lictor("acl policy create -name=operator -rules=@"+s.path("rules"), 0)
	s.lictor("acl token create -policy-name=operator -secret="+operator, 0)
	s.lictor(finish+" -token="+operator, 0, "agent:read", "only the new CA")
}
