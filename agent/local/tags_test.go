package local

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

func overridable(tag string) *catalog.ServiceDefinition {
	return &catalog.ServiceDefinition{Name: "db", Tags: []string{tag}, EnableTagOverride: true}
}

func (m *machine) overrideTag(tag string) {
	row := *m.catalog.service("db")
	row.Tags = []string{tag}
	m.must(m.catalog.Register(m.t.Context(), "", &catalog.Register{SkipNodeUpdate: true, Service: &row}))
}

func (m *machine) expectTag(want string) {
	m.t.Helper()
	time.Sleep(3 * time.Minute)
	synctest.Wait()
	if local, remote := m.Services()["db"].Tags[0], m.catalog.service("db").Tags[0]; local != want || remote != want {
		m.t.Errorf("the tag is %s, and %s in the catalog; want %s", local, remote, want)
	}
}

func TestOnlyChangedTagsReplaceAnOverride(t *testing.T) {
	edit := func(m *machine, tag string) {
		m.configure = func(c *Config) { c.Definitions = services(overridable(tag)) }
	}
	for name, define := range map[string]func(*machine, string){
		"register twice":         func(m *machine, tag string) { m.register(overridable(tag)); m.register(overridable(tag)) },
		"register and crash":     func(m *machine, tag string) { m.register(overridable(tag)); m.kill(); m.start() },
		"reload":                 func(m *machine, tag string) { edit(m, tag); m.must(m.Reload(services(overridable(tag)), Settings{})) },
		"edit and restart twice": func(m *machine, tag string) { edit(m, tag); m.Stop(); m.start(); m.Stop(); m.start() },
	} {
		for tag, want := range map[string]string{"old": "override", "new": "new"} {
			t.Run(name+"/"+tag, func(t *testing.T) {
				onMachine(t, func(t *testing.T, m *machine) {
					m.start()
					define(m, "old")
					m.expectTag("old")
					m.overrideTag("override")
					m.expectTag("override")
					m.catalog.failWith(func(string, *catalog.Register, *catalog.Deregister) error {
						return rpc.Errorf(rpc.NoLeader, "no leader")
					})
					define(m, tag)
					synctest.Wait()
					m.catalog.failWith(nil)
					m.expectTag(want)
					m.overrideTag("later")
					m.kill()
					m.start()
					m.expectTag("later")
				})
			})
		}
	}
}

func TestLateWriteIsNoOverride(t *testing.T) {
	for arrives, want := range map[string]string{"late": "new", "other": "other"} {
		onMachine(t, func(t *testing.T, m *machine) {
			m.start()
			m.catalog.failWith(func(string, *catalog.Register, *catalog.Deregister) error { return state.ErrOutcomeUnknown })
			m.register(overridable("late"))
			m.register(overridable("new"))
			m.catalog.failWith(nil)
			time.Sleep(10 * time.Second)
			m.overrideTag(arrives)
			m.expectTag(want)
			m.overrideTag("late") // after lateWriteWindow
			m.expectTag("late")
		})
	}
}
