package consulrpc

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/yamux"

	"lictor/gossip"
	"lictor/internal/consulwire"
	"lictor/internal/test/kit/testport"
)

// A playback is a Consul 1.21.4 server that answers one recorded RPC at a time.
type playback struct {
	mu       sync.Mutex // guards the fields below
	current  Recording
	received any // the first arguments for the current method
}

const agentToken = "agent-token"

// startClientOnPlayback starts a Lictor client agent that has joined a playback.
func startClientOnPlayback(t *testing.T) (*Server, *playback) {
	ports, p := testport.ReserveN(t, 2), new(playback)
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", ports[0]))
	must(t, err)
	var serving sync.WaitGroup
	t.Cleanup(func() { listener.Close(); serving.Wait() })
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serving.Go(func() { p.serve(conn) })
		}
	})
	settings := fmt.Sprintf(`performance { rpc_hold_timeout = "50ms" } acl { enabled = true tokens { agent = %q } }`, agentToken)
	return joinConsulServer(t, ports, settings), p
}

// joinConsulServer announces a Consul server with an RPC port and a gossip port, and starts a client agent that has joined it.
func joinConsulServer(t *testing.T, ports []int, settings string) *Server {
	client, _ := joinConsulWithTags(t, gossip.Tags{Build: "1.21.4:59b8b905", Ports: gossip.Ports{Server: ports[0]}}, ports[1], settings)
	return client
}

// joinConsulWithTags is joinConsulServer with a choice of tags. It also returns the server's gossip pool.
func joinConsulWithTags(t *testing.T, tags gossip.Tags, gossipPort int, settings string) (*Server, *gossip.Pool) {
	tags.Server, tags.Datacenter, tags.ID = true, "dc1", "11111111-0000-0000-0000-000000000001"
	pool, err := gossip.New(gossip.Config{Kind: gossip.LAN, NodeName: "s1", BindAddr: "127.0.0.1", BindPort: gossipPort, Tags: tags})
	must(t, err)
	must(t, pool.Start())
	t.Cleanup(func() { must(t, pool.Stop()) })
	client := launchAgent(t, false, fmt.Sprintf(`node_name = "c1" data_dir = %q retry_join = ["127.0.0.1:%d"] leave_on_terminate = false`,
		t.TempDir(), gossipPort), settings)
	Eventually(t, "the client finds the server", func() bool {
		_, body := client.TryHTTP("", "GET", "/v1/status/leader", "")
		return strings.Contains(body, `"127.0.0.1:`)
	})
	return client, pool
}

func (p *playback) serve(conn net.Conn) {
	defer conn.Close()
	var first [1]byte
	if _, err := io.ReadFull(conn, first[:]); err != nil || first[0] != 4 {
		return
	}
	config := yamux.DefaultConfig()
	config.LogOutput = io.Discard
	session, err := yamux.Server(conn, config)
	if err != nil {
		return
	}
	defer session.Close()
	for stream, err := session.Accept(); err == nil; stream, err = session.Accept() {
		r := bufio.NewReader(stream)
		head, _ := consulwire.ReadValue(r, 1<<20)
		body, _ := consulwire.ReadValue(r, 1<<20)
		var header struct{ ServiceMethod string }
		var args any
		if consulwire.Decode(append(head, body...), &header, &args) == nil {
			_, _ = stream.Write(p.reply(header.ServiceMethod, args))
		}
		stream.Close()
	}
}

// reply plays the current recording. For the agent's own work, it pretends to be an empty cluster in which any token may do anything.
func (p *playback) reply(method string, args any) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	fields, _ := args.(Map)
	resolving := fields["TokenIDType"] == "secret" && fields["AllowStale"] == true
	if method == p.current.Method && fields["Token"] != agentToken && !resolving {
		p.received = cmp.Or(p.received, args)
		return p.current.ReplyRaw
	}
	var reply any = Map{"Index": 1, "KnownLeader": true, "Token": Map{"AccessorID": "a", "Policies": []Map{{"ID": "p"}}}}
	switch method {
	case "Status.Leader":
		reply = "127.0.0.1:8300"
	case "ACL.PolicyResolve":
		reply = Map{"Policies": []Map{{"ID": "p", "Rules": `acl = "write" operator = "write"`}}}
	}
	raw, err := consulwire.Encode(Map{"ServiceMethod": method}, reply)
	if err != nil {
		panic(err)
	}
	return raw
}

// play makes r the current recording, and returns the arguments that were received for the previous one.
func (p *playback) play(r Recording) (received any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	received, p.current, p.received = p.received, r, nil
	return received
}

// testdata/client.jsonl.gz has the HTTP requests to a Consul client that caused exactly one RPC, except where Lictor uses
// another one or generates an ID. Given the same request, a Lictor client must send the same RPC, and make
// the same answer of its reply.
func TestClientActsLikeConsulClient(t *testing.T) {
	client, server := startClientOnPlayback(t)
	for _, r := range Load(t, "client") {
		h := r.HTTP
		server.play(r)
		status, answer := client.TryHTTP(h.Token, h.Method, withoutBlocking(t, h.Path), textOf(h.Body))
		sent := server.play(Recording{})
		var problems []string
		if sent != nil { // Lictor may refuse a request without asking the server
			problems = compareLoosely("request", unpacked(sent), unpacked(r.Args()))
		}
		if r.Method == "Status.Peers" { // needs no permission, so Lictor sends no token
			problems = slices.DeleteFunc(problems, func(p string) bool { return strings.HasPrefix(p, `request.Token: got ""`) })
		}
		var got, want any
		switch isJSON := json.Unmarshal([]byte(answer), &got) == nil && json.Unmarshal([]byte(textOf(h.Answer)), &want) == nil; {
		case status != h.Status:
			problems = append(problems, fmt.Sprintf("got %d %.200s, want %d %.200s", status, answer, h.Status, h.Answer))
		case status == 200 && sent == nil:
			problems = append(problems, "no RPC was sent")
		case status == 200 && isJSON:
			problems = append(problems, compareLoosely("answer", got, want)...)
		}
		if len(problems) > 0 {
			t.Errorf("%s %s (%s):\n%s", h.Method, h.Path, r.Method, strings.Join(problems, "\n"))
		}
	}
}

func withoutBlocking(t *testing.T, path string) string {
	u, err := url.Parse(path)
	must(t, err)
	query := u.Query()
	for _, name := range []string{"index", "wait", "cached"} {
		query.Del(name)
	}
	u.RawQuery = query.Encode()
	return u.String()
}

func textOf(body json.RawMessage) string {
	var text string
	if json.Unmarshal(body, &text) != nil {
		return string(bytes.TrimSpace(body))
	}
	return text
}

// unpacked opens the packed arguments of a config entry write.
func unpacked(args any) any {
	packed, ok := args.(string)
	if !ok {
		return args
	}
	values := Unpack(packed)
	request := values[1].(Map)
	if inner, ok := request["Entry"].(string); ok {
		request["Entry"] = Unpack(inner)[0]
	}
	return values
}

// unimportant matches the fields that may differ.
var unimportant = regexp.MustCompile(`\.(` + strings.Join([]string{
	"MinQueryIndex|MaxQueryTime|UseCache|AllowNotModifiedResponse|AllowStale",     // for blocking and caching, which the test turns off
	"HealthFilterType|Limit|MaxStaleDuration",                                     // the agent applies these to the reply
	"Source.Ip|Source.Datacenter|Agent.Node|Definition.OutputMaxSize|StableSince", // without effect on the result, or rounded
	"AgentACLDefaultPolicy|ResolvedByAgent",                                       // Lictor reports those of the agent
}, "|") + `)$`)

// compareLoosely lists the values of want that differ in got. It takes absent, empty and zero values for equal.
func compareLoosely(path string, got, want any) (problems []string) {
	switch want := want.(type) {
	case Map:
		fields, _ := got.(Map)
		for _, name := range slices.Sorted(maps.Keys(want)) {
			if !unimportant.MatchString(path + "." + name) {
				problems = append(problems, compareLoosely(path+"."+name, fields[name], want[name])...)
			}
		}
		return problems
	case []any:
		if list, _ := got.([]any); len(list) == len(want) {
			for i := range want {
				problems = append(problems, compareLoosely(fmt.Sprintf("%s[%d]", path, i), list[i], want[i])...)
			}
			return problems
		}
	}
	if want == "" && strings.HasPrefix(path, "request") { // Lictor spells out defaults that Consul leaves to the server
		return nil
	}
	if list, ok := got.([]any); ok && len(list) == 0 {
		got = nil
	}
	if fmt.Sprint(got) == fmt.Sprint(want) || isZero(got) && isZero(want) {
		return nil
	}
	return []string{fmt.Sprintf("%s: got %.100q, want %.100q", path, fmt.Sprint(got), fmt.Sprint(want))}
}
