package clustertest

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/backup"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/reach/reachtest"
	"github.com/slipway/slipway/bootstrap/recovery"
	"github.com/slipway/slipway/bootstrap/reset"
	"github.com/slipway/slipway/bootstrap/restore"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/bundle/bundletest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// colleague returns the same file in the hands of an operator who has no state directory yet.
func (f file) colleague() file {
	f.operator = "second"
	return f
}

// successor returns the file of the operator who finishes a command after fault. For one mode that is a colleague
// without a state directory.
func (f file) successor(fault Fault) file {
	if fault.Mode == KillAfter {
		return f.colleague()
	}
	return f
}

func TestRestore(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 cp-2 cp-3 w-1")
	var next file
	Sweep(t, Scenario{
		Prepare: func(t *testing.T, w *World) {
			f.create(t, w)
			succeed(t, w, f.backup(t, w))
			time.Sleep(time.Minute)
			w.Write("new")
		},
		Run: func(t *testing.T, w *World, fault Fault) *Process {
			next = f.successor(fault)
			return w.Run(f.restore(t, w), fault)
		},
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, next.restore(t, w))
			}
			if next.operator != f.operator {
				succeed(t, w, f.apply(t, w))
			}
			f.check(t, w)
			if w.Has("new") {
				t.Error("the cluster has data from after the backup")
			}
			if found, err := filepath.Glob(filepath.Join(w.Dir, "state*", "snapshots", "*-before-restore.slipway")); len(found) == 0 {
				t.Errorf("there is no snapshot of the data that was replaced: %v", err)
			}
		},
		Always: []Fault{{Step: "cp-1 halt #1", Mode: KillAfter}}, // a colleague finishes it
	})
}

// A colleague can finish a restore, or give it up. The first operator learns of that from the control planes.
func TestColleagueEndsARestore(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1")
	bob := ann.colleague()
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		succeed(t, w, ann.backup(t, w))
		interrupt := func() {
			if p := w.Run(ann.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: KillAfter}); !p.Struck {
				t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
			}
			reachtest.WantErrorContains(t, w.Run(bob.apply(t, w), Fault{}).Err, "is unfinished")
			reachtest.WantErrorContains(t, w.Run(ann.apply(t, w), Fault{}).Err, "is unfinished")
		}
		interrupt()
		succeed(t, w, bob.restore(t, w))
		w.Write("after")
		reachtest.WantErrorContains(t, w.Run(ann.restore(t, w), Fault{}).Err, "another operator has finished or given up")

		interrupt()
		succeed(t, w, withOutage(withBreakLock(bob.apply(t, w))))
		succeed(t, w, ann.apply(t, w))
		bob.check(t, w)
		if !w.Has("after") {
			t.Error("a write from after the first restore is lost")
		}
	})
}

// While the API is down, only the control planes show that a colleague's restore still runs.
func TestBreakLockSparesRunningRestore(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1")
	bob := ann
	bob.operator = "bob"
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		succeed(t, w, ann.backup(t, w))
		p := w.Run(ann.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: Pause, Meanwhile: func() {
			resetHere := Command{Name: "reset", On: "cp-1", Do: agreed(reset.Operation(reset.Options{Force: true, BreakLock: true}))}
			for _, c := range []Command{withBreakLock(bob.apply(t, w)), resetHere} {
				reachtest.WantErrorContains(t, w.Run(withOutage(c), Fault{}).Err, "only an interrupted operation can be given up")
			}
		}})
		if p.Err != nil || !p.Struck {
			t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
		}
		ann.check(t, w)
	})
}

// A colleague's command hangs, and still renews its lock. After the printed remedy, it changes nothing more.
func TestBreakLockOfAHungRestore(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1")
	bob := ann
	bob.operator = "bob"
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		succeed(t, w, ann.backup(t, w))
		w.Write("after")
		p := w.Run(ann.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: Pause, Meanwhile: func() {
			giveUp := withOutage(withBreakLock(bob.apply(t, w)))
			runSed(t, w, "cp-1", onlyCommand(t, exit.Remedy(w.Run(giveUp, Fault{}).Err)))
			succeed(t, w, giveUp)
		}})
		reachtest.WantErrorContains(t, p.Err, "another operator has taken the cluster over")
		bob.check(t, w)
		if !w.Has("after") {
			t.Error("the stopped restore has replaced the data")
		}
	})
}

// A restore that hangs while another operator's note replaces its own is cancelled.
func TestLostLockEndsTheCommand(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		succeed(t, w, ann.backup(t, w))
		p := w.Run(ann.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: Pause, Meanwhile: func() {
			must(t, os.WriteFile(w.named("cp-1").Path(node.OperationFile), []byte(`{"command":"apply","operator":"bob"}`), 0o600))
			time.Sleep(node.OperationTimeout)
		}})
		if !errors.Is(p.Err, lock.ErrHeld) {
			t.Errorf("the restore ends with %v", p.Err)
		}
	})
}

// A restore has ended, and its operator died before releasing the lock. Nobody must be told to restore again.
func TestApplyRemovesTheLockOfAFinishedRestore(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1")
	bob := ann.colleague()
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		succeed(t, w, ann.backup(t, w))
		if p := w.Run(ann.restore(t, w), Fault{Step: "cp-1 release #1", Mode: KillBefore}); !p.Struck {
			t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
		}
		succeed(t, w, bob.apply(t, w))
		bob.check(t, w)
	})
}

// A colleague's older file must not remove a worker by way of a restore that is resumed.
func TestResumedRestoreRefusesAnOldFile(t *testing.T) {
	t.Parallel()
	old, ann := declare("cp-1"), declare("cp-1 w-1")
	bob := old.colleague()
	Test(t, func(t *testing.T, w *World) {
		old.create(t, w)
		succeed(t, w, ann.apply(t, w))
		succeed(t, w, ann.backup(t, w))
		w.Run(ann.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: KillAfter})
		reachtest.WantErrorContains(t, w.Run(bob.restore(t, w), Fault{}).Err, `undoes these changes: node "w-1"`)
	})
}

// A colleague has planned to resume a recovery, which its operator finishes first.
func TestRecoveryIsNotResumedAfterItsEnd(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1 cp-2 cp-3")
	bob := ann.colleague()
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		w.PowerOff("cp-2")
		w.PowerOff("cp-3")
		if p := w.Run(ann.recover(t, w, "cp-2", "cp-3"), Fault{Step: "cp-1 halt #1", Mode: KillAfter}); !p.Struck {
			t.Fatalf("the recovery ends with %v after %v", p.Err, p.Steps)
		}
		late := withOutage(bob.command(t, w, "etcd recover", func(ctx context.Context, via *reach.Reach) error {
			p, err := recovery.Recover(recovery.Options{}).Prepare(ctx, via)
			if err != nil {
				return err
			}
			succeed(t, w, ann.recover(t, w))
			return p.Run(ctx, operation.Consent{Yes: true})
		}))
		if p := w.Run(late, Fault{}); !errors.Is(p.Err, record.ErrChanged) || hasStep(p, "cp-1 halt") {
			t.Errorf("the second recovery ends with %v after %v", p.Err, p.Steps)
		}
	})
}

// A colleague who finishes the restore of a copy leaves the original's machines alone, and the copy remembers them.
func TestColleagueFinishesACopy(t *testing.T) {
	t.Parallel()
	original, copied := declare("cp-1 w-1"), declare("cp-2")
	bob := copied.colleague()
	Test(t, func(t *testing.T, w *World) {
		original.create(t, w)
		succeed(t, w, original.backup(t, w))
		w.PowerOff("cp-1")
		restoreCopy := func(f file) Command {
			o := restore.Options{Path: archivePath(w), Gone: []string{"cp-1"}}
			return withOutage(f.command(t, w, "restore", agreed(restore.Operation(o))))
		}
		if p := w.Run(restoreCopy(copied), Fault{Step: "cp-2 converge #2", Mode: KillAfter}); !p.Struck {
			t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
		}
		if p := succeed(t, w, restoreCopy(bob)); hasStep(p, "w-1 ") || hasStep(p, "cp-2 etcd-restore") {
			t.Errorf("the second restore has the steps %v", p.Steps)
		}
		if !w.Has("old") {
			t.Error("the copy lacks the data")
		}
		succeed(t, w, copied.command(t, w, "plan", func(ctx context.Context, via *reach.Reach) error {
			p, err := planApply(ctx, via, apply.Options{})
			if err != nil {
				return err
			}
			if p.Serial < 2 {
				t.Errorf("the record has the serial %d, and lacks the entry of the original", p.Serial)
			}
			// The copy cleans these machines if it replaces the original.
			for _, name := range []string{"cp-1", "w-1"} {
				if !strings.Contains(strings.Join(p.Warnings, "\n"), name+": it belongs to the original") {
					t.Errorf("the copy has forgotten %s: its plan warns of %q", name, p.Warnings)
				}
			}
			return nil
		}))
	})
}

// The restored Node and Lease of a control plane do not prove that its kubelet has come back from the restart.
func TestRestoreRestartsKubeletsOfControlPlanes(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 w-1")
	Test(t, func(t *testing.T, w *World) {
		f.create(t, w)
		succeed(t, w, f.backup(t, w))
		p := w.Run(f.restore(t, w), Fault{Step: "cp-1 restart-kubelet #1", Mode: Pause, Meanwhile: func() {
			w.Break("cp-1", "kubelet", f.version)
		}})
		reachtest.WantErrorContains(t, p.Err, `"its kubelet is back": the Lease has not been renewed`)
		w.Break("cp-1", "", "")
		if p := succeed(t, w, f.restore(t, w)); hasStep(p, "w-1 restart-kubelet") {
			t.Error("the kubelet of a worker was restarted")
		}
		f.check(t, w)
	})
}

// An unfinished restore needs its archive, although backup --keep 1 makes a newer one in the same folder.
func TestBackupKeepsTheArchiveOfARestore(t *testing.T) {
	t.Parallel()
	f := declare("cp-1")
	recipient, err := archive.ParseRecipient(reachtest.Recipient)
	must(t, err)
	Test(t, func(t *testing.T, w *World) {
		keepOne := func() (made *backup.Result) {
			time.Sleep(time.Minute)
			succeed(t, w, f.command(t, w, "backup --keep", func(ctx context.Context, via *reach.Reach) (err error) {
				made, err = backup.Create(ctx, via, backup.Options{Path: w.Dir, Keep: 1, Recipients: []archive.Recipient{recipient}})
				return err
			}))
			return made
		}
		f.create(t, w)
		succeed(t, w, f.backup(t, w))
		if p := w.Run(f.restore(t, w), Fault{Step: "cp-1 halt #1", Mode: KillBefore}); !p.Struck {
			t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
		}
		if made := keepOne(); len(made.Deleted) > 0 || !strings.Contains(made.NotPruned, "a restore is unfinished") {
			t.Errorf("it has deleted %v, and says %q", made.Deleted, made.NotPruned)
		}
		succeed(t, w, f.restore(t, w))
	})
}

// Only the backup has the keys, and no cluster is left in which certs extend could run.
func TestRestoreExtendsExpiredCAs(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1 w-1")
	bob := ann.colleague()
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		succeed(t, w, ann.backup(t, w))
		var text []byte
		w.edit("cp-1", func(m *machine) { text = m.file(layout.PKI + "/ca.crt") })
		ca, err := pki.FromCACertificate(text)
		must(t, err)
		w.PowerOff("cp-1")
		time.Sleep(11 * 365 * 24 * time.Hour)
		w.Reinstall("cp-1", node.Owner{})

		var shown *restore.Plan
		o := restore.Options{Path: archivePath(w), Identities: []string{identityPath(w)}, CAHash: ca.CAHash()}
		c := withOutage(bob.command(t, w, "restore", func(ctx context.Context, via *reach.Reach) (err error) {
			if shown, err = restore.Operation(o).Prepare(ctx, via); err != nil {
				return err
			}
			return shown.Run(ctx, operation.Consent{Yes: true})
		}))
		c.Options.ReplacesOriginal = true
		if p := w.Run(c, Fault{Step: "cp-1 converge #2", Mode: KillAfter}); !p.Struck {
			t.Fatalf("the restore ends with %v after %v", p.Err, p.Steps)
		}
		if !shown.Signed || !strings.Contains(strings.Join(shown.KeyNotes, " "), "signs the CAs again") {
			t.Errorf("signed: %t; notes: %q", shown.Signed, shown.KeyNotes)
		}
		extended := publicKeysOf(w, "cp-1", layout.PKI+"/ca.crt")[0]
		succeed(t, w, c)
		for _, name := range []string{"cp-1", "w-1"} {
			if publicKeysOf(w, name, layout.PKI+"/ca.crt")[0] != extended {
				t.Errorf("%s lacks the CA that the first run has signed", name)
			}
		}
		bob.check(t, w)
	})
}

// Only its issuer can extend an intermediate CA.
func TestRestoreNeedsSignedIntermediateCA(t *testing.T) {
	t.Parallel()
	const path, year = layout.PKI + "/ca.crt", 365 * 24 * time.Hour
	ann := declare("cp-1")
	bob := ann.colleague()
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		ca, err := x509.ParseCertificate([]byte(publicKeysOf(w, "cp-1", path)[0]))
		must(t, err)
		otherKey, companyKey, err := ed25519.GenerateKey(rand.Reader)
		must(t, err)
		sign := func(key any) []byte { // for ten years from now
			template, company := *ca, &x509.Certificate{Subject: pkix.Name{CommonName: "company"}}
			template.SignatureAlgorithm, template.NotAfter = x509.PureEd25519, time.Now().Add(10*year)
			der, err := x509.CreateCertificate(rand.Reader, &template, company, key, companyKey)
			must(t, err)
			return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		}
		expired := sign(ca.PublicKey)
		w.edit("cp-1", func(m *machine) {
			m.resources[node.KindFile.ID(path)] = node.Resource{File: &node.File{Path: path, Mode: 0o644, Content: expired}}
		})
		succeed(t, w, ann.backup(t, w))
		w.PowerOff("cp-1")
		time.Sleep(11 * year)
		w.Reinstall("cp-1", node.Owner{})

		known, err := pki.FromCACertificate(expired)
		must(t, err)
		restoreWith := func(signed []byte) Command {
			o := restore.Options{Path: archivePath(w), Identities: []string{identityPath(w)}, CAHash: known.CAHash()}
			if signed != nil {
				o.SignedCAs = filepath.Join(w.Dir, "signed.crt")
				must(t, os.WriteFile(o.SignedCAs, signed, 0o600))
			}
			c := withOutage(bob.command(t, w, "restore", agreed(restore.Operation(o))))
			c.Options.ReplacesOriginal = true
			return c
		}
		for name, signed := range map[string][]byte{"no file": nil, "another key": sign(otherKey), "the expired one": expired} {
			err := w.Run(restoreWith(signed), Fault{}).Err
			if err == nil || !strings.Contains(exit.Remedy(err), "add `--signed FILE`") {
				t.Fatalf("%s: %v; remedy %q", name, err, exit.Remedy(err))
			}
		}
		renewed := sign(ca.PublicKey)
		succeed(t, w, restoreWith(renewed))
		if !slices.Contains(publicKeysOf(w, "cp-1", layout.PKI+"/apiserver.crt"), string(pki.FindCertificates(renewed)[0].Raw)) {
			t.Error("cp-1 lacks the certificate that the company has signed")
		}
		bob.check(t, w)
	})
}

func TestRecover(t *testing.T) {
	t.Parallel()
	lost := recovery.Options{DataLost: []string{"cp-2"}, Gone: []string{"cp-3"}}
	f := declare("cp-1 cp-2 cp-3")
	var next file
	Sweep(t, Scenario{
		// The survivor cp-1 lacks the last writes. The machine of cp-2 answers, and that of cp-3 does not.
		Prepare: func(t *testing.T, w *World) {
			f.create(t, w)
			w.PowerOff("cp-1")
			for _, name := range []string{"a", "b", "c"} {
				w.Write(name)
			}
			w.PowerOff("cp-3")
			w.Break("cp-2", "etcd", bundletest.Etcd(f.version))
			w.PowerOn("cp-1")
		},
		Run: func(t *testing.T, w *World, fault Fault) *Process {
			next = f.successor(fault)
			return w.Run(f.recoverWith(t, w, lost), fault)
		},
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				err := w.Run(next.recoverWith(t, w, lost), Fault{}).Err
				// A recovery that was all but finished is not begun again.
				if err != nil && (!errors.Is(err, operation.ErrRecovery) || exit.Code(err) == exit.Quorum || !w.Has("old")) {
					t.Fatal(err)
				}
			}
			if _, api := w.Runs("cp-1"); api == "" {
				t.Fatal("the survivor does not serve")
			}
			w.Break("cp-2", "", "")
			w.Reinstall("cp-3", node.Owner{})
			succeed(t, w, f.apply(t, w))
			f.check(t, w)
		},
	})
}

func TestDestroyDoesNotLoseTheKeys(t *testing.T) {
	t.Parallel()
	ann := declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		ann.create(t, w)
		job := ann.colleague().destroy(t, w)
		job.Options.KeysInMemory = true
		if err := w.Run(job, Fault{}).Err; err == nil || !strings.Contains(err.Error(), "must save the keys") {
			t.Errorf("got %v, want a refusal", err)
		}
	})
}

func TestDestroy(t *testing.T) {
	t.Parallel()
	f := declare("cp-1 cp-2 cp-3 w-1")
	var next file
	Sweep(t, Scenario{
		Prepare: f.create,
		Run: func(t *testing.T, w *World, fault Fault) *Process {
			next = f.successor(fault)
			return w.Run(f.destroy(t, w), fault)
		},
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, next.destroy(t, w))
			}
			w.CheckClean()
		},
	})
}
