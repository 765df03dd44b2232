package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/kv/replication"
)

// Replicate configures one-way KV replication into this datacenter, run by the leader (Lictor only). Each
// kv_replication block names one source datacenter. Use the same blocks on all servers. A reload restarts only the
// replication whose settings changed.
type Replicate struct {
	KV []KVReplication `config:"kv_replication" debug:"KVReplication"` // datacenters to copy from
}

// KVReplication is a datacenter from which keys are copied.
type KVReplication struct {
	Datacenter string             `config:"datacenter" debug:"Datacenter"`                    // source datacenter
	Token      string             `config:"token" debug:"Token,secret"`                       // token for the source datacenter, with key_prefix:read on each source (list with acl.enable_key_list_policy); "" means anonymous
	WriteToken string             `config:"write_token" debug:"WriteToken,secret"`            // token for this datacenter, with key_prefix:write on each destination; "" means anonymous
	Prefixes   []ReplicatedPrefix `config:"prefix" debug:"Prefixes"`                          // what is copied
	MaxKeys    *int               `config:"max_keys_per_second" debug:"MaxKeysPerSecond"`     // rate limit in keys per second across all prefixes; defaults to 10000, 0 means no limit
	MaxBytes   *int               `config:"max_bytes_per_second" debug:"MaxBytesPerSecond"`   // rate limit in bytes per second across all prefixes; defaults to 16777216, 0 means no limit
	Compare    *time.Duration     `config:"full_comparison_interval" debug:"CompareInterval"` // interval between full comparisons with the source, which revert local writes; defaults to 24h, 0s compares only when required
}

// ReplicatedPrefix is keys that are copied.
type ReplicatedPrefix struct {
	Source      *string  `config:"source" debug:"Source"`           // source key prefix; set it explicitly to "" for all keys
	Destination *string  `config:"destination" debug:"Destination"` // local prefix that replaces source; defaults to source. Keys under it that are absent from the source are deleted immediately
	Exclude     []string `config:"exclude" debug:"Exclude"`         // source prefixes to skip; the corresponding local keys are left unchanged
}

// The defaults of the elements of kv_replication.
const (
	replicatedKeys    = 10000
	replicatedBytes   = 16 << 20
	replicatedCompare = day
)

// Feeds are what is to be copied, as it was checked.
func (p *Replicate) Feeds() []replication.Feed {
	var feeds []replication.Feed
	for i := range p.KV {
		feeds = append(feeds, p.KV[i].feed())
	}
	return feeds
}

// Secret tells whether there are tokens.
func (p *Replicate) Secret() bool {
	return slices.ContainsFunc(p.KV, func(k KVReplication) bool { return k.Token != "" || k.WriteToken != "" })
}

func (k *KVReplication) feed() replication.Feed {
	f := replication.Feed{Token: k.Token, WriteToken: k.WriteToken, MaxKeys: *k.MaxKeys, MaxBytes: *k.MaxBytes, Compare: *k.Compare}
	for _, p := range k.Prefixes {
		f.Rules = append(f.Rules, replication.Rule{Datacenter: k.Datacenter, Source: *p.Source, Destination: *p.Destination, Exclude: p.Exclude})
	}
	return f
}

// check refuses what cannot be copied, and fills in defaults.
func (p *Replicate) check(r *report, c *Config) {
	if len(p.KV) > 0 && !c.Server.Server {
		r.refuse("kv_replication", "is for servers only: the leader runs KV replication")
	}
	type placed struct {
		replication.Rule
		key string
	}
	var rules []placed
	for i := range p.KV {
		k, key := &p.KV[i], fmt.Sprintf("kv_replication[%d]", i)
		k.check(r, key, c.Node.Datacenter)
		for n, rule := range k.feed().Rules {
			at := fmt.Sprintf("%s.prefix[%d]", key, n)
			for _, other := range rules {
				if replication.Collide(&other.Rule, &rule) {
					r.refuse(at+".destination", "is %q, but must not overlap with that of %s, %q: a key can have one source only", rule.Destination, other.key, other.Destination)
				}
			}
			rules = append(rules, placed{rule, at})
		}
	}
}

func (k *KVReplication) check(r *report, key, home string) {
	k.Datacenter = strings.ToLower(k.Datacenter)
	r.matches(key+".datacenter", k.Datacenter, `^[a-z0-9_-]{1,64}$`, "1 to 64 letters, digits, dashes and underscores")
	if k.Datacenter == home {
		r.refuse(key+".datacenter", "is %q, but must be a remote datacenter", home)
	}
	if len(k.Prefixes) == 0 {
		r.refuse(key+".prefix", "is missing: specify the keys to replicate, such as prefix { source = \"global/\" }")
	}
	complete(&k.MaxKeys, replicatedKeys)
	complete(&k.MaxBytes, replicatedBytes)
	complete(&k.Compare, replicatedCompare)
	atLeast(r, key+".max_keys_per_second", *k.MaxKeys, 0)
	atLeast(r, key+".max_bytes_per_second", *k.MaxBytes, 0)
	if *k.Compare != 0 && *k.Compare < time.Minute {
		r.refuse(key+".full_comparison_interval", "is %s, but must be 0s, or 1m or more", *k.Compare)
	}
	for i := range k.Prefixes {
		k.Prefixes[i].check(r, fmt.Sprintf("%s.prefix[%d]", key, i))
	}
}

// complete sets what is not set.
func complete[T any](to **T, value T) {
	if *to == nil {
		*to = &value
	}
}

func (p *ReplicatedPrefix) check(r *report, key string) {
	if p.Source == nil {
		r.refuse(key+".source", "is missing: specify the key prefix to replicate, or \"\" for all keys")
	}
	complete(&p.Source, "")
	complete(&p.Destination, *p.Source)
	whole := func(name, prefix string) {
		if strings.HasPrefix(prefix, "/") || strings.Contains(prefix, "\x00") {
			r.refuse(key+"."+name, "is %q, but must not begin with a slash or contain a NUL byte", prefix)
		}
	}
	whole("source", *p.Source)
	whole("destination", *p.Destination)
	var below []string
	for i, e := range p.Exclude {
		switch {
		case !strings.HasPrefix(e, *p.Source):
			r.refuse(fmt.Sprintf("%s.exclude[%d]", key, i), "is %q, but must begin with source, %q", e, *p.Source)
		case e == *p.Source:
			r.refuse(fmt.Sprintf("%s.exclude[%d]", key, i), "is %q, which equals source: no keys would be replicated", e)
		default:
			below = append(below, e)
		}
	}
	p.Exclude = below
}
