package config

import "testing"

func TestConfiguredDeregisterMinIsRecorded(t *testing.T) {
	for hcl, want := range map[string]bool{``: false, `check_deregister_interval_min = "1s"`: true} {
		c, err := loadServerConfig(t, hcl)
		if err != nil {
			t.Fatal(err)
		}
		if c.Internal.DeregisterMinSet != want {
			t.Errorf("%q: want DeregisterMinSet to be %t", hcl, want)
		}
	}
}
