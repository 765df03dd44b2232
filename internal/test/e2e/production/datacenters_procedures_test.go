//go:build e2e && linux

package production

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/enrollment"
	"lictor/internal/schema"
	"lictor/internal/test/kit/proccluster"
)

// TestDatacentersAdd follows "Add a datacenter" and "Rotate the shared keys".
func TestDatacentersAdd(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		const spare, client = "10.1.0.2", "10.1.0.11"
		f := startFederation(t, "", dc2, spare, client)
		step(t, "ExistingData", func(t *testing.T) {
			f.on(t, dc1, with(f.page.token, "dc2.token", "unused.token"))
			f.asShown(t, dc1, f.page.token)
			f.copyFile(t, dc1, spare, "dc2.token")
			f.on(t, spare, "sudo lictor cluster create -datacenter=dc2 -output-dir=other && sudo systemctl stop lictor")
			f.refuses(t, spare, f.page.create, "already belongs to a cluster")
			f.on(t, spare, "sudo find /var/lib/lictor -mindepth 1 -delete")
			f.awaitRoles(t, dc1, "dc1 primary")
		})
		step(t, "InterruptedAndRepeated", func(t *testing.T) {
			f.copyFile(t, dc1, dc2, "dc2.token")
			f.interruptCreate(t)
			expectText(t, f.on(t, dc2, f.page.create), "dc2 is a secondary of dc1")
			token := f.on(t, dc2, "cat management.token")
			expectText(t, f.on(t, dc2, f.page.create), "is running as a server of dc2")
			if f.on(t, dc2, "cat management.token") != token {
				t.Error("repeating the command replaced the management token")
			}
			f.awaitHealthy(t, dc1, dc2)
		})
		step(t, "TakenName", func(t *testing.T) {
			f.refuses(t, dc1, f.page.token, `already has a datacenter "dc2"`)
			f.refuses(t, spare, f.page.create, "has no uses left")
			f.copyFile(t, dc1, spare, "unused.token")
			f.refuses(t, spare, with(f.page.create, "dc2.token", "unused.token"), `already has a datacenter "dc2"`)
		})
		step(t, "HostsAndTokens", func(t *testing.T) {
			f.enroll(t, dc2, "client", client)
			f.awaitConnected(t, dc1, client)
			local := "CONSUL_HTTP_TOKEN=$(cat management.token) lictor kv put "
			f.on(t, dc2, local+"color blue")
			f.refuses(t, dc2, local+"-datacenter=dc1 color blue", "403")
			expectText(t, strings.Join(strings.Fields(f.on(t, client, "lictor cluster status")), " "), "dc1 primary 1 dc2 secondary 1")
		})
		step(t, "Rotate", func(t *testing.T) {
			f.refuses(t, dc2, f.page.rotateWAN, "is not the primary")
			f.refuses(t, dc2, rotateCA+"trust", "is not the primary")
			lan, wan := f.on(t, dc2, "lictor keyring -list"), f.wanKeys(t, dc2)
			f.on(t, dc2, "lictor cluster rotate-gossip-key")
			if f.on(t, dc2, "lictor keyring -list") == lan || !slices.Equal(f.wanKeys(t, dc2), wan) {
				t.Error("rotating the LAN key should change that key and keep the WAN key")
			}
			f.rotateSharedKeys(t, client)
			f.asShown(t, dc1, f.page.rotateWAN)
		})
	})
}

// interruptCreate kills the command that creates dc2 as soon as the primary has spent its token.
func (f *federation) interruptCreate(t *testing.T) {
	command := proccluster.StartProcess(t, "cluster create", f.hosts[dc2].command("bash", "-c", "cd /var/home && exec "+f.page.create))
	proccluster.Must(t, f.hosts[dc1].agent().WaitLog("admitted a secondary datacenter"))
	command.Kill()
}

// TestDatacentersRetireAndPromote follows "Retire a datacenter", "Promote a secondary" and "Let a datacenter return".
func TestDatacentersRetireAndPromote(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		servers := []string{dc2, "10.1.0.2", "10.1.0.3"}
		f := startFederation(t, "", append(servers, dc3)...)
		step(t, "Add", func(t *testing.T) {
			f.on(t, dc1, f.page.token)
			f.copyFile(t, dc1, dc2, "dc2.token")
			f.asShown(t, dc2, f.page.create)
			f.awaitConnected(t, dc1, dc2)
			f.addDatacenter(t, dc3)
			f.enroll(t, dc2, "server", servers[1:]...)
			f.awaitHealthy(t, dc1, dc2, dc3)
		})
		step(t, "Retire", f.retire)
		step(t, "RetiredReturns", f.returnRetired)
		var lost string
		step(t, "Promote", func(t *testing.T) { lost = f.promote(t, servers) })
		step(t, "PrimaryReturns", func(t *testing.T) { f.returnPrimary(t, lost) })
		step(t, "RetiredRunsAlone", f.runAlone)
	})
}

func (f *federation) retire(t *testing.T) {
	const replicationToken = "replication token of dc3"
	expectText(t, f.on(t, dc1, "lictor acl token list"), replicationToken)
	f.refuses(t, dc1, f.page.retire, "has live servers")
	f.on(t, dc3, "sudo systemctl stop lictor")
	f.awaitFailed(t, dc1, "dc3")
	expectText(t, f.asShown(t, dc1, f.page.retire), f.page.rotateWAN)
	if strings.Contains(f.on(t, dc1, "lictor acl token list"), replicationToken) {
		t.Error("the replication token of dc3 still exists")
	}
	for _, addr := range []string{dc1, dc2} {
		f.awaitRoles(t, addr, "dc1 primary", "dc2 secondary", "dc3 retired")
		measure(t, addr+" has dropped dc3 from WAN gossip", catchUpLimit, func() error {
			if members := f.on(t, addr, "lictor members -wan"); strings.Contains(members, "dc3") {
				return errors.New(members)
			}
			return nil
		})
	}
}

// returnRetired starts dc3, which must stay apart with its last copy of the ACLs until it gets a new token.
func (f *federation) returnRetired(t *testing.T) {
	missed := f.createPolicy(t, dc1)
	f.start(t, dc3)
	f.awaitRoles(t, dc3, "dc1 primary", "dc2 secondary", "dc3 retired")
	f.awaitPolicy(t, missed, false, dc3)
	f.refuses(t, dc3, "lictor kv put -datacenter=dc1 color blue", "response code: 500")
	f.refuses(t, dc3, "lictor cluster datacenter join "+dc1, "retired")

	f.on(t, dc1, with(f.page.returnToken, "dc1", "dc3"))
	f.copyFile(t, dc1, dc3, "dc3.token")
	expectText(t, f.on(t, dc3, with(f.page.rejoin, "dc1", "dc3", dc2, dc1)), "dc3 is a secondary of dc1")
	f.awaitHealthy(t, dc1, dc3, dc2)
	f.awaitPolicy(t, missed, true, dc3)
}

// promote replaces dc1 with dc2. It returns the name of a policy that dc1 did not replicate.
func (f *federation) promote(t *testing.T, servers []string) (lost string) {
	f.refuses(t, dc2, f.page.promote, "as alive")
	kept := f.createPolicy(t, dc1)
	f.awaitPolicy(t, kept, true, dc2)
	f.cutOff(1, true)
	lost = f.createPolicy(t, dc1)
	f.kill(dc1)
	for _, addr := range servers {
		f.awaitFailed(t, addr, "dc1")
	}
	f.cutOff(1, false)
	f.refuses(t, dc3, f.page.promote, "run the command on an agent of dc2")
	expectText(t, f.asShown(t, dc2, f.page.promote), "Retired the former primary, dc1")
	f.refuses(t, dc2, "lictor acl policy create -name=early", "run lictor restart")
	f.restart(t, servers...)
	f.awaitStatus(t, dc3, "learns of the promotion", func(s enrollment.Status) bool { return s.Primary == "dc2" })
	expectText(t, f.on(t, dc3, "lictor cluster status"), "run lictor restart")
	f.restart(t, dc3)
	f.awaitHealthy(t, dc2, dc3)
	f.awaitPolicy(t, kept, true, dc2, dc3)
	return lost
}

// returnPrimary starts dc1, which must give up its role, and lose the policy that only it has.
func (f *federation) returnPrimary(t *testing.T, lost string) {
	missed := f.createPolicy(t, dc2)
	f.start(t, dc1)
	f.awaitRoles(t, dc1, "dc1 retired", "dc2 primary", "dc3 secondary")
	f.refuses(t, dc1, "lictor acl policy create -name=late", "run lictor restart")
	f.awaitPolicy(t, lost, true, dc1)

	f.asShown(t, dc2, f.page.returnToken)
	f.copyFile(t, dc2, dc1, "dc1.token")
	expectText(t, f.asShown(t, dc1, f.page.rejoin), "run lictor restart")
	f.restart(t, dc1)
	f.awaitHealthy(t, dc2, dc1, dc3)
	f.awaitPolicy(t, missed, true, dc1)
	f.awaitPolicy(t, lost, false, dc1, dc2, dc3)
}

// runAlone retires dc3 while it runs, and promotes it.
func (f *federation) runAlone(t *testing.T) {
	f.on(t, dc2, with(f.page.retire, " dc3", " -force dc3"))
	f.awaitRoles(t, dc3, "dc1 secondary", "dc2 primary", "dc3 retired")
	f.on(t, dc3, with(f.page.promote, "dc2", "dc3"))
	f.restart(t, dc3)
	own := f.createPolicy(t, dc3)
	f.awaitHealthy(t, dc2, dc1)
	f.awaitRoles(t, dc3, "dc1 retired", "dc2 retired", "dc3 primary")
	f.awaitPolicy(t, own, false, dc1, dc2)
}

// The hosts of TestDatacentersRestoreAndRebuild. dc2 moves from formerDC2 to its usual address, and dc1 moves twice.
const formerDC2, secondDC1, thirdDC1 = "10.1.0.2", "10.0.0.2", "10.0.0.3"

// TestDatacentersRestoreAndRebuild follows "Restore or rebuild a datacenter". Each rebuilt datacenter has a new address.
func TestDatacentersRestoreAndRebuild(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		f := startFederation(t, "", formerDC2, secondDC1, thirdDC1, dc2, dc3)
		step(t, "Backup", func(t *testing.T) {
			f.addDatacenter(t, formerDC2)
			for _, addr := range []string{dc1, formerDC2} {
				f.on(t, addr, "lictor kv put origin "+datacenterName(addr)+" && lictor snapshot save backup.snap")
			}
			f.copyFile(t, dc1, thirdDC1, "backup.snap")
			f.copyFile(t, formerDC2, dc2, "backup.snap")
			f.addDatacenter(t, dc3)
			f.rotateSharedKeys(t, formerDC2, dc3)
		})
		step(t, "Restore", f.restore)
		step(t, "Secondary", func(t *testing.T) { // its backup predates dc3 and both rotations
			f.kill(formerDC2)
			f.on(t, dc2, f.page.rebuild)
			f.awaitHealthy(t, dc1, dc2, dc3)
			f.expectOrigin(t, dc2)
		})
		step(t, "Primary", f.rebuildPrimary)
		step(t, "PrimaryAsSecondary", func(t *testing.T) { // its backup predates both rotations and the promotion
			f.kill(secondDC1)
			f.on(t, dc2, with(f.page.promote, " dc2", " -force dc2"))
			f.restart(t, dc2)
			f.awaitStatus(t, dc3, "asks for a restart", func(s enrollment.Status) bool { return s.NeedsRestart })
			f.restart(t, dc3)
			f.on(t, dc2, f.page.returnToken)
			f.copyFile(t, dc2, thirdDC1, "dc1.token")
			f.asShown(t, thirdDC1, f.page.rebuildAsSecondary)
			f.awaitHealthy(t, dc2, thirdDC1, dc3)
			f.expectOrigin(t, thirdDC1)
		})
	})
}

// expectOrigin checks that a rebuilt datacenter has the data of its backup.
func (f *federation) expectOrigin(t *testing.T, addr string) {
	t.Helper()
	expectText(t, f.on(t, addr, "lictor kv get origin"), datacenterName(addr))
}

// restore restores backups that predate dc3 and both rotations, in a secondary and in the primary.
func (f *federation) restore(t *testing.T) {
	ca, keys, later := f.on(t, dc1, "lictor cluster ca"), f.wanKeys(t, dc1), f.createPolicy(t, dc1)
	f.awaitPolicy(t, later, true, formerDC2, dc3)
	f.on(t, formerDC2, "lictor kv delete origin && lictor snapshot restore backup.snap")
	f.expectOrigin(t, formerDC2)
	f.awaitPolicy(t, later, true, formerDC2)
	f.on(t, dc1, "lictor snapshot restore backup.snap")
	f.awaitPolicy(t, later, false, dc1, formerDC2, dc3)
	f.awaitHealthy(t, dc1, formerDC2, dc3)
	for _, addr := range []string{dc1, formerDC2} {
		f.awaitRoles(t, addr, "dc1 primary", "dc2 secondary", "dc3 secondary")
		f.expectSharedKeys(t, ca, keys, addr)
	}
}

// rebuildPrimary rebuilds dc1 from the backup that the move of dc2 has triggered.
func (f *federation) rebuildPrimary(t *testing.T) {
	var backup string
	measure(t, "dc1 has a backup with the new address of dc2", proccluster.Timeout, func() error {
		files, _ := filepath.Glob(f.hosts[dc1].path("/var/backups/lictor/*.snap")) // the pattern is valid
		if len(files) == 0 {
			return errors.New("it has none")
		}
		backup = slices.Max(files)
		return recordsServer(backup, dc2+":8300")
	})
	proccluster.Run(t, "cp", backup, f.hosts[secondDC1].path("/var/home/backup.snap"))
	f.kill(dc1)
	f.asShown(t, secondDC1, f.page.rebuild)
	f.awaitHealthy(t, secondDC1, dc2, dc3)
	f.expectOrigin(t, secondDC1)
}

func recordsServer(backup, server string) error {
	file, err := os.Open(backup)
	if err != nil {
		return err
	}
	defer file.Close()
	cluster, err := schema.ReadCluster(file)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(cluster.Federation.Others("dc1"), func(d enrollment.Datacenter) bool { return slices.Contains(d.Servers, server) }) {
		return fmt.Errorf("%s lacks the server %s", backup, server)
	}
	return nil
}
