package enrollment

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// How long a step waits for the live hosts to receive the previous one.
const (
	hostsWait = 20 * time.Second
	hostsPoll = 250 * time.Millisecond
)

// RotateCA serves RotateCAMethod. It requires acl:write and operator:write. Repeating the last step changes nothing.
func (s *Service) RotateCA(ctx context.Context, az acl.Authorizer, r *RotateRequest) (Rotated, error) {
	if err := requireAdmin(az); err != nil {
		return Rotated{}, err
	}
	for start := time.Now(); ; {
		var behind []string
		err := s.update(ctx, func(tx *state.Tx, c *Cluster) (*Change, error) {
			if err := requirePrimary(c.Federation, s.cfg.Datacenter); err != nil {
				return nil, err
			}
			next, err := c.Authority.rotate(r)
			if err != nil || next == nil {
				return nil, err
			}
			if err := next.checkNamesKept(tx, r); err != nil {
				return nil, err
			}
			if behind, err = s.checkHosts(tx, c, r); err != nil {
				return nil, err
			}
			if behind, err = s.checkDatacenters(c, r); err != nil {
				return nil, err
			}
			if err := s.cfg.Evict(ctx); err != nil { // a removal may have been interrupted
				return nil, err
			}
			c.Authority, c.AuthorityIndex = *next, 0
			c.Adopted = c.Adopted && r.Step != StepFinish
			return &Change{Cluster: c}, nil
		})
		if err == nil {
			s.cfg.Logger.Info("completed a step of the agent CA rotation", "step", r.Step, "accessor", az.Accessor())
			return rotated(s.cfg.Log.DB().ReadUnwatched())
		}
		if len(behind) == 0 || time.Since(start) >= hostsWait || retry.Sleep(ctx, hostsPoll) != nil {
			return Rotated{}, err
		}
	}
}

// rotate returns the authority after a step, or nil if that step was the last one.
func (a Authority) rotate(r *RotateRequest) (_ *Authority, err error) {
	old, last := a.Settings, a.step()
	a.Settings.ServerNames, a.Settings.Domains = slices.Concat(old.ServerNames, r.ServerNames), slices.Concat(old.Domains, r.Domains)
	if a.Settings, err = a.Settings.normalized(); err != nil {
		return nil, err
	}
	addsNames := len(a.Settings.ServerNames) > len(old.ServerNames) || len(a.Settings.Domains) > len(old.Domains)
	switch {
	case !slices.Contains([]string{StepTrust, StepSwitch, StepFinish}, r.Step):
		return nil, rpc.Errorf(rpc.Invalid, "the step must be trust, switch or finish")
	case r.Step == StepTrust && last == "":
		a.Next, err = a.Settings.newCA()
	case addsNames:
		return nil, rpc.Errorf(rpc.Invalid, "only the trust step that begins a rotation can add names or domains")
	case r.Step == last || (r.Step == StepFinish && last == ""):
		return nil, nil
	case r.Step == StepSwitch && last == StepTrust:
		var link string
		link, err = a.Active.crossSign(a.Next.Cert)
		a.Chain = append([]string{link}, a.Chain[:min(len(a.Chain), maxChain-1)]...)
		a.Active, a.Next, a.Previous = a.Next, CA{}, a.Active.Cert
	case r.Step == StepFinish && last == StepSwitch:
		a.Previous = ""
	default:
		return nil, rpc.Errorf(rpc.Invalid, "run lictor cluster rotate-ca %s first", nextStep(last))
	}
	return &a, err
}

func nextStep(last string) string {
	return map[string]string{"": StepTrust, StepTrust: StepSwitch, StepSwitch: StepFinish}[last]
}

// checkDatacenters is checkHosts for the hosts of the secondary datacenters.
func (s *Service) checkDatacenters(c *Cluster, r *RotateRequest) (lagging []string, err error) {
	if r.Force || r.Step == StepTrust {
		return nil, nil
	}
	if lagging = s.lagging(c.Federation, func(p Progress) bool { return p.Revision == c.Authority.Revision() }); len(lagging) > 0 {
		err = rpc.Errorf(rpc.Conflict, "these datacenters have not completed the %s step: %s. "+
			"Run lictor cluster status there and try again, or use -force", c.Authority.step(), listNames(lagging))
	}
	return lagging, err
}

// checkHosts returns an error if the step would cut off agents, and those of them that will catch up by themselves.
func (s *Service) checkHosts(tx *state.Tx, c *Cluster, r *RotateRequest) (behind []string, err error) {
	if r.Force {
		return nil, nil
	}
	if r.Step == StepTrust {
		return nil, s.checkRemovedServers(tx)
	}
	if next, err := pki.ParseCertificate(c.Authority.Next.Cert); err == nil && time.Now().Before(next.NotBefore) {
		return nil, rpc.Errorf(rpc.Invalid, "the new CA is not valid before %s, so no agent could renew: check the servers' clocks, or wait",
			next.NotBefore.Format(time.RFC3339))
	}
	if names := s.unenrolled(tx); len(names) > 0 {
		return nil, rpc.Errorf(rpc.Invalid, "these agents have not enrolled, and would be cut off: %s. Run lictor cluster join on them", listNames(names))
	}
	revision := c.Authority.Revision()
	for h := range Hosts.All(tx) {
		// A failed server can still be a voter. After the last step it needs a leader to catch up, so it could not restore a quorum.
		m := s.member(h.Node)
		if h.Revision != revision && (isAlive(m) || (r.Step == StepFinish && h.Role == RoleServer && !hasDeparted(m))) {
			behind = append(behind, h.Node)
		}
	}
	if len(behind) > 0 {
		err = rpc.Errorf(rpc.Conflict, "these agents have not received the %s step: %s. "+
			"Check that they run, read their logs and try again, or use -force", c.Authority.step(), listNames(behind))
	}
	return behind, err
}

// checkRemovedServers returns an error if Raft could replicate a new signing key to a removed server.
func (s *Service) checkRemovedServers(tx *state.Tx) error {
	for _, m := range s.cfg.LAN.Servers() {
		if !hasDeparted(&m) && incompleteRemoval(tx, &m) != nil {
			return rpc.Errorf(rpc.Invalid, "the removed server %s would receive the new CA: repeat lictor cluster remove %[1]s", m.Name)
		}
	}
	return nil
}

func listNames(names []string) string {
	const shown = 20
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}

func rotated(tx *state.Tx) (Rotated, error) {
	a := AuthorityOf(tx)
	result := Rotated{Roots: a.Roots()}
	root, err := pki.ParseCertificate(a.Active.Cert)
	if err == nil && a.step() == "" {
		result.OldTokens = slices.DeleteFunc(joinTokens(tx), func(t TokenRecord) bool { return !t.valid() || t.CAHash == CAHash(root) })
	}
	return result, err
}
