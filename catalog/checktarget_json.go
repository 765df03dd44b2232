package catalog

import "encoding/json"

// UnmarshalJSON ignores unknown fields, as Consul does, so that they do not fail a registration. An H2PING check uses TLS by
// default, as on an agent.
func (t *CheckTarget) UnmarshalJSON(b []byte) error {
	type checkTarget CheckTarget
	err := json.Unmarshal(b, (*checkTarget)(t))
	if err != nil || t.H2PING == "" {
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
	if t.H2PING == "" {
		return json.Marshal(checkTarget(t))
	}
	return json.Marshal(struct {
		checkTarget
		H2PingUseTLS bool
	}{checkTarget(t), t.H2PingUseTLS})
}
