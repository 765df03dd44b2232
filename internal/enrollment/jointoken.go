package enrollment

import (
	"crypto/rand"
	"errors"
	"regexp"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/pki"
	"lictor/internal/state"
)

// A JoinToken lets a host verify the servers and enroll. Its encoding is one line:
//
//	lictor1:ROLE:DATACENTER:DOMAIN:CA-HASH:SECRET
type JoinToken struct {
	Role       string
	Datacenter string
	Domain     string
	CAHash     string
	Secret     string
}

const tokenPrefix = "lictor1"

var tokenPattern = regexp.MustCompile(`^` + tokenPrefix + `:(server|client|datacenter):([\w-]{1,64}):([\w.-]{1,253}):([0-9a-f]{64}):([A-Z2-7]{26,64})$`)

// ParseJoinToken decodes a token, ignoring surrounding white space. Its error never quotes the text.
func ParseJoinToken(text string) (JoinToken, error) {
	m := tokenPattern.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil {
		return JoinToken{}, errors.New("malformed join token: use the whole line from lictor cluster create, " +
			"lictor cluster token create or lictor cluster datacenter token")
	}
	return JoinToken{Role: m[1], Datacenter: m[2], Domain: m[3], CAHash: m[4], Secret: m[5]}, nil
}

// Encode returns the token with its secret.
func (t JoinToken) Encode() string {
	return strings.Join([]string{tokenPrefix, t.Role, t.Datacenter, t.Domain, t.CAHash, t.Secret}, ":")
}

// newJoinToken returns a token that pins the active CA.
func (a *Authority) newJoinToken(role string) (JoinToken, error) {
	root, err := pki.ParseCertificate(a.Active.Cert)
	if err != nil {
		return JoinToken{}, err
	}
	return JoinToken{Role: role, Datacenter: a.Settings.Datacenter, Domain: a.Settings.Domain, CAHash: CAHash(root), Secret: rand.Text()}, nil
}

// ID returns the ID of the token's record. It is not secret.
func (t JoinToken) ID() string { return tokenID(t.Secret) }

func tokenID(secret string) string { return hash(secret)[:16] }

func defaultTTL(role string) time.Duration {
	if role != RoleClient {
		return DefaultServerTokenTTL
	}
	return 0
}

// record returns what the servers store of the token. A ttl of 0 means no expiry.
func (t JoinToken) record(description string, ttl time.Duration) TokenRecord {
	now := time.Now()
	r := TokenRecord{ID: tokenID(t.Secret), Role: t.Role, Description: description, Hash: hash(t.Secret), CAHash: t.CAHash, CreateTime: acl.TimestampOf(now)}
	if ttl > 0 {
		r.ExpirationTime = acl.TimestampOf(now.Add(ttl))
	}
	return r
}

// findJoinToken returns the record of a join token's secret, or nil.
func findJoinToken(tx *state.Tx, secret string) *TokenRecord {
	if t := JoinTokens.Get(tx, tokenID(secret)); t != nil && t.Hash == hash(secret) {
		return t
	}
	return nil
}

// spend checks that the token is valid for a role. Unless the use is repeated, it returns the record that counts it.
func (t TokenRecord) spend(role string, repeated bool) ([]TokenRecord, error) {
	command := "lictor cluster token create"
	if role == RoleDatacenter {
		command = "lictor cluster datacenter token"
	}
	switch {
	case t.Role != role:
		return nil, denied("the join token is for the role %s, not %s", t.Role, role)
	case t.expired():
		return nil, denied("the join token has expired: get another from %s", command)
	case repeated:
		return nil, nil
	case t.usedUp():
		return nil, denied("the join token has no uses left: get another from %s", command)
	}
	t.Uses++
	return []TokenRecord{t}, nil
}

func (t *TokenRecord) expired() bool { return t.ExpirationTime != 0 && isPast(t.ExpirationTime) }

func (t *TokenRecord) usedUp() bool { return t.MaxUses > 0 && t.Uses >= t.MaxUses }

func (t *TokenRecord) valid() bool { return !t.expired() && !t.usedUp() }

// redacted returns a copy for a response.
func (t TokenRecord) redacted() TokenRecord {
	t.Hash = ""
	return t
}

func isPast(t acl.Timestamp) bool { return t <= acl.TimestampOf(time.Now()) }
