package consulrpc

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"lictor/internal/foundation/tlsconfig"
)

// startAutoConfigServer starts a server that accepts the recorded intro token, and returns it with its ca_file.
func startAutoConfigServer(t *testing.T) (*Server, string) {
	root, options := newTestCA(t, nil), tlsconfig.AgentLeaf("server", "dc1", "consul")
	options.Valid = time.Hour
	leaf, err := tlsconfig.Issue(root, options)
	must(t, err)
	file := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "file.pem")
		must(t, os.WriteFile(path, content, 0o600))
		return path
	}
	recordings := Load(t, "acl") // the JWT auth method has the same key
	method, err := recordings[slices.IndexFunc(recordings, func(r Recording) bool { return r.Method == "ACL.AuthMethodRead" })].Reply()
	must(t, err)
	key := method.(Map)["AuthMethod"].(Map)["Config"].(Map)["JWTValidationPubKeys"].([]any)[0]
	s := Start(t, ACLs, fmt.Sprintf(`encrypt = "bWlncmF0aW9uLXNhbXBsZS1rZXktMDAwMDAwMDAwMDE="
		tls { internal_rpc { ca_file = %q cert_file = %q key_file = %q verify_outgoing = true verify_server_hostname = true } }
		auto_encrypt { allow_tls = true }
		auto_config { authorization { enabled = true static {
			jwt_validation_pub_keys = [%q] bound_issuer = "sample" bound_audiences = ["consul"]
			claim_mappings { sub = "node" } claim_assertions = ["value.node == \"${node}\""]
		} } }`, file(root.Cert), file(leaf.Cert), file(leaf.Key), key))
	awaitTrustDomain(s)
	return s, string(root.Cert)
}

// flattenAutoConfig stores the fields of an auto_config reply under their dotted field numbers.
func flattenAutoConfig(t *testing.T, into Map, prefix string, data []byte) Map {
	messages := strings.Fields("1 1.5 1.5.8 1.7 1.7.1 1.8 2 2.3 2.3.6 2.3.7 2.3.13 2.3.16 2.4 2.4.2 3 3.8 3.9 3.10 3.11")
	for len(data) > 0 {
		number, kind, size := protowire.ConsumeField(data)
		must(t, protowire.ParseError(size))
		path, value := fmt.Sprint(prefix, number), data[protowire.SizeTag(number):]
		content, _ := protowire.ConsumeBytes(value)
		switch {
		case kind == protowire.VarintType:
			into[path], _ = protowire.ConsumeVarint(value)
		case slices.Contains(messages, path):
			into[path] = true
			flattenAutoConfig(t, into, path+".", content)
		default:
			into[path] = string(content)
		}
		data = data[size:]
	}
	return into
}

func TestAutoEncryptAndAutoConfigReplay(t *testing.T) {
	s, caFile := startAutoConfigServer(t)
	for _, r := range Load(t, "autoconfig") {
		if r.Method == "AutoEncrypt.Sign" {
			reply, ok := s.Replay(r, append([]string{"ManualCARoots"}, caVolatile...)...).(Map)
			if ok && Diff(reply["ManualCARoots"], []any{caFile}) != "" {
				t.Errorf("ManualCARoots = %v", reply["ManualCARoots"])
			}
			continue
		}
		flatten := func(reply any, err error) Map {
			must(t, err)
			return flattenAutoConfig(t, Map{}, "", []byte(reply.(string)))
		}
		got, want := flatten(s.CallRaw(r.RequestRaw)), flatten(r.Reply())
		want["4"] = caFile
		const agentToken = "1.5.8.5"
		generated := strings.Fields(agentToken + ` 1.7.2 2.1 2.2 2.3.1 2.3.3 2.3.4 2.3.5 2.3.6.1 2.3.7.1 2.3.8 2.3.16.1 2.3.16.2 2.4.1
			3.1 3.2 3.7 3.8.1 3.9.1 3.11.1 3.11.2`)
		if diff := Diff(got, want, generated...); diff != "" {
			t.Error(diff)
		}
		s.MustCall("ConnectCA.Sign", Map{"Token": got[agentToken], "CSR": newCSR(t, got["3.7"].(string))})
		expectRPCError(t, s, "ConnectCA.Sign", Map{"Token": got[agentToken], "CSR": newCSR(t, got["3.7"].(string)+"x")}, "Permission denied")
		if again := flatten(s.CallRaw(r.RequestRaw)); again[agentToken] != got[agentToken] {
			t.Error("a repeated request created another agent token")
		}
		args := r.Args().(string)
		expectRPCError(t, s, r.Method, strings.Replace(args, "c2", "c3", 1), "intro token is not valid")
		expectRPCError(t, s, r.Method, args[:20], "failed to decode")
	}
}
