package testcluster

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// A parityRequest is a request in which SESSION stands for a session's ID on each side.
type parityRequest struct {
	method, path, body string
	session            int
}

// A paritySide is an ordinary agent, or the agents behind a load balancer.
type paritySide struct {
	agents   []*Node
	node     string // of its instances in the catalog
	sessions []string
	sent     int
}

// Random requests get the same responses from an ordinary agent and from the cluster, and leave the same state. The requests avoid
// what the cluster refuses by design: each ID has one name and address, and each check ID has one instance.
func TestClusterRegistrationMatchesAnAgent(t *testing.T) {
	t.Parallel()
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			Run(t, 1, 1, denyByDefaultConfig+` check_update_interval = "0s"`, func(c *Cluster) {
				balanced := []*Node{c.Add("lb1", false, clusterRegistrationConfig), c.Add("lb2", false, clusterRegistrationConfig)}
				c.WaitStable()
				tokens := []string{managementToken, c.tokenWith(`service "web" { policy = "write" } session_prefix "" { policy = "write" }`),
					c.tokenWith(`service_prefix "" { policy = "read" }`)}
				agent, cluster := &paritySide{agents: []*Node{c.Node("c1")}, node: "c1"}, &paritySide{agents: balanced, node: "_cluster"}
				c.Sleep(10 * time.Second)
				compareSides(c, parityDice{rand.New(rand.NewPCG(seed, 1))}, tokens, agent, cluster)
			})
		})
	}
}

func compareSides(c *Cluster, dice parityDice, tokens []string, agent, cluster *paritySide) {
	var history []string
	for step := range 150 {
		if step%30 == 29 {
			c.Sleep(time.Minute) // no deadline of the checks is near a multiple of this
			history = append(history, "a minute passes")
		}
		r, token := dice.request(), tokens[max(0, dice.IntN(8)-5)]
		history = append(history, fmt.Sprint(r, " with token ", slices.Index(tokens, token)))
		if diff := cmp.Diff(agent.send(r, token), cluster.send(r, token)); diff != "" {
			c.Errorf("the responses to %s differ (-agent +cluster):\n%s", history[len(history)-1], diff)
		}
		if diff := cmp.Diff(agent.state(), cluster.state()); diff != "" {
			c.Fatalf("the state differs (-agent +cluster):\n%s\nafter:\n%s", diff, strings.Join(history[max(0, len(history)-25):], "\n"))
		}
	}
}

type parityDice struct{ *rand.Rand }

func (d parityDice) pick(choices ...string) string { return choices[d.IntN(len(choices))] }

func (d parityDice) check() string {
	return `"TTL": "` + d.pick("20s", "1h", "1h") + `"` + d.pick("", `, "Status": "passing"`, `, "Status": "passing"`, `, "Status": "warning"`) +
		d.pick("", "", `, "Notes": "n"`, `, "OutputMaxSize": 4`, `, "DeregisterCriticalServiceAfter": "70s"`)
}

func (d parityDice) request() parityRequest {
	id := d.pick("web-1", "web-2", "api-1")
	name, check := id[:3], d.pick("service:"+id, "service:"+id, "service:"+id+":1", "extra-"+id)
	put := func(path, body string) parityRequest { return parityRequest{"PUT", path, body, d.IntN(100)} }
	switch d.IntN(16) {
	case 0, 1, 2:
		checks := d.pick("", `, "Check": {`+d.check()+`}`, `, "Check": {`+d.check()+`}`, `, "Checks": [{`+d.check()+`}, {`+d.check()+`}]`, `, "Check": {"TTL": "x"}`)
		fields := d.pick("", `, "Tags": ["a"]`, `, "Tags": ["b"], "EnableTagOverride": true`, `, "Port": 80, "Meta": {"k": "v"}`,
			`, "Weights": {"Passing": 3, "Warning": 2}`)
		return put("/v1/agent/service/register"+d.pick("", "", "?replace-existing-checks"),
			fmt.Sprintf(`{"ID": %q, "Name": %q, "Address": "10.9.0.1"%s%s}`, id, name, fields, checks))
	case 3, 4:
		return put("/v1/agent/check/register", fmt.Sprintf(`{"ID": %q, "Name": %q, "ServiceID": %q, %s}`, check, d.pick("n", "n", ""), id, d.check()))
	case 5, 6:
		return put("/v1/agent/check/"+d.pick("pass", "pass", "warn", "fail")+"/"+check+d.pick("", "?note=some-output"), "")
	case 7:
		return put("/v1/agent/check/update/"+check, `{"Status": "`+d.pick("passing", "critical", "odd")+`", "Output": "updated"}`)
	case 8:
		return put(d.pick("/v1/agent/service/deregister/"+id, "/v1/agent/check/deregister/"+check, "/v1/agent/check/deregister/_service_maintenance:"+id), "")
	case 9:
		return put("/v1/agent/service/maintenance/"+id+"?enable="+d.pick("true", "true&reason=deploy", "false", "false"), "")
	case 10, 11, 12:
		return put("/v1/session/create", fmt.Sprintf(d.pick(`{"ServiceChecks": [{"ID": %q}]}`, `{"Checks": [%q]}`, `{"Checks": ["serfHealth", %q]}`), check))
	case 13:
		return put("/v1/session/"+d.pick("renew", "renew", "destroy")+"/SESSION", "")
	}
	path := d.pick("service/"+id, "health/service/id/"+id, "health/service/name/"+name, "services", "checks")
	return parityRequest{method: "GET", path: "/v1/agent/" + path}
}

var parityIDs = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}|\b(c1|lb1|lb2|_cluster)\b`)

// send sends a request to the side's next agent, and returns the status and the body without what depends on the node.
func (s *paritySide) send(r parityRequest, token string) []any {
	session := "00000000-0000-4000-8000-000000000000"
	if len(s.sessions) > 0 {
		session = s.sessions[r.session%len(s.sessions)]
	}
	path, query, _ := strings.Cut(strings.Replace(r.path, "SESSION", session, 1), "?")
	s.sent++
	response := s.agents[s.sent%len(s.agents)].Request(r.method, path+"?token="+token+"&"+query, r.body)
	if path == "/v1/session/create" && response.OK() {
		s.sessions = append(s.sessions, parityIDs.FindString(response.Body))
	}
	text := parityIDs.ReplaceAllString(response.Body, "ID")
	text = strings.Replace(text, "service:read", "service:write", 1) // the cluster looks up a check's service before it writes
	var body any
	if json.Unmarshal([]byte(text), &body) != nil {
		return []any{response.Status, text}
	}
	return []any{response.Status, withoutNodeDetails(body)}
}

// state returns what the agent endpoints, the catalog and the sessions show.
func (s *paritySide) state() []any {
	var all []any
	for _, path := range []string{"/v1/agent/services", "/v1/agent/checks", "/v1/health/node/" + s.node} {
		all = append(all, s.send(parityRequest{method: "GET", path: path}, managementToken))
	}
	live := s.agents[0].Get("/v1/session/list")
	for _, id := range s.sessions {
		all = append(all, strings.Contains(live, id))
	}
	return all
}

// withoutNodeDetails removes Raft indexes and serfHealth from decoded JSON.
func withoutNodeDetails(v any) any {
	switch v := v.(type) {
	case map[string]any:
		delete(v, "CreateIndex")
		delete(v, "ModifyIndex")
		for k := range v {
			v[k] = withoutNodeDetails(v[k])
		}
	case []any:
		kept := []any{}
		for _, e := range v {
			if check, _ := e.(map[string]any); e != "serfHealth" && check["CheckID"] != "serfHealth" {
				kept = append(kept, withoutNodeDetails(e))
			}
		}
		return kept
	}
	return v
}
