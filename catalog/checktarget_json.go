package catalog

import "encoding/json"

// UnmarshalJSON ignores unknown fields, as Consul does, so that they do not fail a registration. An H2PING check uses TLS by
// default, as on an agent.
func (t *CheckTarget) UnmarshalJSON(b []byte) error {
	type checkTarget CheckTarget
	err := json.Unmarshal(b, (*checkTarget)(t))
	if err != nil || !t.isH2Ping() {
		return err
	}
	withDefault := struct{ H2PingUseTLS bool }{true}
	err = json.Unmarshal(b, &withDefault)
	t.H2PingUseTLS = withDefault.H2PingUseTLS
	return err
}

// MarshalJSON spells out that an H2PING check uses no TLS, so that a client can register the result again unchanged.
func (t CheckTarget) MarshalJSON() ([]byte, error) {
	type checkTarget CheckTarget
	if !t.isH2Ping() {
		return json.Marshal(checkTarget(t))
	}
	return json.Marshal(struct {
		checkTarget
		H2PingUseTLS bool
	}{checkTarget(t), t.H2PingUseTLS})
}

// isH2Ping reports whether the check runs as H2PING. A definition can hold several targets, of which only one is used.
func (t *CheckTarget) isH2Ping() bool {
	return t.H2PING != "" && t.CheckDefinition().Type() == TypeH2PING
}
