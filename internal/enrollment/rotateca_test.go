package enrollment

import "testing"

func TestSwitchRefusesCAThatIsNotValidYet(t *testing.T) {
	future := testAuthority().Active // the fake clock starts in 2000
	inCluster(t, func(f *fixture) {
		c := *ClusterOf(f.tx())
		c.Authority.Next = future
		must(f.cfg.Log.Apply(f.t.Context(), &Change{Version: version(f.tx()), Cluster: &c}))
		f.refused(f.rotate(RotateRequest{Step: StepSwitch}), "not valid before")
	})
}
