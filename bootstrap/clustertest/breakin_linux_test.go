package clustertest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/certs/revoke"
	"github.com/slipway/slipway/bootstrap/certs/rotate"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// forgeEntries adds a grant, a denial and an administrator to the list on cp-1, as root there can.
func forgeEntries(t *testing.T, w *World) {
	_, grant, err := pki.IssueUser(pki.User{Name: "mallory"}, "ecdsa-p256", pki.MaxUserLifetime, time.Now())
	must(t, err)
	list := access.List{Grants: []access.Grant{grant}}.Revoke("alice", time.Now()).RevokeAdmin(time.Now())
	list.Denials = append(list.Denials, access.Denial{User: "bob", Serial: math.MaxInt})
	w.edit("cp-1", func(m *machine) { must(t, m.mergeAccess(list.Encode(m.accessKeys()))) })
}

// forgeRecord returns a record of a future format, as a thief of the keys can write it.
func forgeRecord(t *testing.T, w *World, f file) (text string) {
	succeed(t, w, f.command(t, w, "forge", func(_ context.Context, via *reach.Reach) error {
		if err := via.LoadCerts(); err != nil {
			return err
		}
		record := fmt.Sprintf(`{"format":99,"serial":99,"cluster":%q}`, via.Certs.ClusterID())
		text = fmt.Sprintf(`{"record":%s,"mac":%q}`, record, base64.StdEncoding.EncodeToString(via.Certs.MAC("record", []byte(record))))
		return nil
	}))
	return text
}

func accessListOn(w *World, name string) (list access.List) {
	w.edit(name, func(m *machine) { list = m.accessList() })
	return list
}

func withBreakLock(c Command) Command {
	do := c.Do
	c.Do = func(ctx context.Context, via *reach.Reach) error {
		via.BreakLock = true
		return do(ctx, via)
	}
	return c
}

func (f file) revokeAdmin(t *testing.T, w *World) Command {
	return withOutage(f.command(t, w, "certs revoke", func(ctx context.Context, via *reach.Reach) error {
		err := agreed(revoke.Revoke(revoke.Options{Request: revoke.Request{Admin: true}}))(ctx, via)
		return err
	}))
}

func hasRequest(p *Process, name string) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return strings.HasPrefix(s.Name, name) })
}

// Grants end before a machine has new keys. The other entries end when no machine trusts the old CA. An old state directory
// brings none back.
func TestNoEntryOutlivesTheCA(t *testing.T) {
	t.Parallel()
	own := declare("cp-1 w-1 w-2")
	colleague := own
	colleague.operator = "bob"
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		forgeEntries(t, w)
		succeed(t, w, colleague.apply(t, w))
		wantDenied := func(when string) {
			list := accessListOn(w, "cp-1")
			if _, denied := list.FindDenial("alice"); !denied || list.Admin.Serial == 0 || len(list.Accepted()) > 0 {
				t.Errorf("%s, the list is %+v", when, list)
			}
		}

		p := w.Run(withOutage(own.rotateKeys(t, w)), Fault{Step: "cp-1 restart-apiserver #1", Mode: Pause, Meanwhile: func() {
			wantDenied("when the API server restarts")
			w.edit("cp-1", func(m *machine) {
				if m.file(pki.KeyringPath) != nil {
					t.Error("cp-1 has new keys before the streams of grants have ended")
				}
			})
		}})
		if p.Err != nil || !p.Struck || !strings.Contains(strings.Join(p.Warnings, "\n"), "kubeconfigs of mallory stop working") {
			t.Fatalf("the rotation ends with %v after %v and warns %q", p.Err, p.Steps, p.Warnings)
		}
		wantDenied("before the last phase")

		w.PowerOff("w-2")
		finish := withOutage(own.command(t, w, "certs rotate --finish", func(ctx context.Context, via *reach.Reach) error {
			return agreed(rotate.Finish(rotate.Options{Force: true}))(ctx, via)
		}))
		if err := w.Run(finish, Fault{}).Err; exit.Code(err) != exit.Skipped {
			t.Fatal(err)
		}
		wantDenied("while w-2 trusts the old CA")
		w.PowerOn("w-2")
		succeed(t, w, withOutage(colleague.apply(t, w)))
		colleague.check(t, w)
		succeed(t, w, own.apply(t, w))
		if list := accessListOn(w, "cp-1"); len(list.Grants)+len(list.Denials)+list.Admin.Serial > 0 {
			t.Errorf("entries have outlived the CA: %+v", list)
		}
	})
}

// holdLease writes and renews the cluster's Lease as a thief without the cluster's keys, until stop is called.
func holdLease(w *World) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	renew := func() {
		w.edit("cp-1", func(*machine) {
			if c := w.live(); c != nil {
				c.put(lockKey, object{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": object{"holderIdentity": thief,
					"leaseDurationSeconds": 1000000, "renewTime": time.Now().UTC().Format("2006-01-02T15:04:05.000000Z")}})
			}
		})
	}
	renew()
	go func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			renew()
		}
	}()
	return func() {
		cancel()
		time.Sleep(2 * time.Second)
	}
}

// A thief's Lease stops neither a revocation nor a rotation, and no other command that has --accept break-lock.
func TestThiefHoldsTheLease(t *testing.T) {
	t.Parallel()
	own := declare("cp-1")
	changed := own
	changed.extra = "kubelet { max_pods = 50 }"
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		defer holdLease(w)()
		// The simulation cannot show that the list is enforced. The restart must not depend on that.
		if p := w.Run(own.revokeAdmin(t, w), Fault{}); errors.Is(p.Err, lock.ErrHeld) || !hasRequest(p, "cp-1 restart-apiserver") {
			t.Errorf("the revocation ends with %v after %v", p.Err, p.Steps)
		}
		succeed(t, w, withOutage(own.rotateKeys(t, w)))
		succeed(t, w, withOutage(own.finishRotation(t, w)))
		if err := w.Run(changed.apply(t, w), Fault{}).Err; !errors.Is(err, lock.ErrHeld) || !strings.Contains(exit.Remedy(err), "--accept break-lock") {
			t.Errorf("the apply ends with %v: %s", err, exit.Remedy(err))
		}
		succeed(t, w, withOutage(withBreakLock(changed.apply(t, w))))
	})
}

// A holder that has the cluster's keys is a colleague, until the operator says otherwise.
func TestColleagueHoldsTheLease(t *testing.T) {
	t.Parallel()
	own := declare("cp-1")
	colleague := own
	colleague.operator = "bob"
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		changed := own
		changed.extra = "kubelet { max_pods = 50 }"
		err := w.Run(colleague.command(t, w, "etcd defrag", func(ctx context.Context, via *reach.Reach) error {
			must(t, reach.RequireCluster(ctx, via))
			return lock.WithCluster(ctx, via, "etcd defrag", nil, func(ctx context.Context) error {
				for _, c := range []Command{own.rotateKeys(t, w), own.revokeAdmin(t, w), withBreakLock(changed.apply(t, w))} {
					p := w.Run(c, Fault{})
					if !errors.Is(p.Err, lock.ErrHeld) || hasRequest(p, "cp-1 converge") || hasRequest(p, "cp-1 restart") || ctx.Err() != nil {
						t.Errorf("%s ends with %v after %v", c.Name, p.Err, p.Steps)
					}
				}
				p := w.Run(withOutage(withBreakLock(own.rotateKeys(t, w))), Fault{Step: "cp-1 record #1", Mode: Pause, Meanwhile: func() {
					if ctx.Err() == nil {
						t.Error("the colleague still runs when the rotation makes its first change")
					}
				}})
				must(t, p.Err)
				return nil
			})
		}), Fault{}).Err
		if !errors.Is(err, lock.ErrHeld) {
			t.Errorf("the colleague's command ends with %v", err)
		}
	})
}

// whileColleagueHangs calls do while another operator's command holds the lock of own's cluster, with the options that
// set gives it. do gets that command's context and reach, and an apply that has a change to make and breaks the lock.
// The colleague's command must have stopped when do returns.
func whileColleagueHangs(
	t *testing.T, w *World, own file, command string, set func(*reach.Reach), do func(context.Context, *reach.Reach, Command),
) {
	t.Helper()
	changed := own
	changed.extra = "kubelet { max_pods = 50 }"
	colleague := own
	colleague.operator = "bob"
	err := w.Run(colleague.command(t, w, command, func(ctx context.Context, via *reach.Reach) error {
		must(t, reach.RequireCluster(ctx, via))
		set(via)
		return lock.WithCluster(ctx, via, command, nil, func(ctx context.Context) error {
			do(ctx, via, withOutage(withBreakLock(changed.apply(t, w))))
			return nil
		})
	}), Fault{}).Err
	if !errors.Is(err, lock.ErrHeld) {
		t.Errorf("the colleague's command ends with %v", err)
	}
}

func breaksLock(via *reach.Reach) { via.BreakLock = true }
func locksOut(via *reach.Reach)   { via.LocksOut = true }

// The remedies lead past a colleague's command that hangs, and that command stops.
func TestColleagueHangs(t *testing.T) {
	t.Parallel()
	for name, claims := range map[string]bool{"with the Lease": false, "with the control planes, too": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			own := declare("cp-1")
			Test(t, func(t *testing.T, w *World) {
				own.create(t, w)
				whileColleagueHangs(t, w, own, "etcd defrag", breaksLock, func(ctx context.Context, via *reach.Reach, change Command) {
					if claims {
						must(t, lock.LockMachines(ctx, via))
					}
					if err := breakIn(t, w, change).Err; err != nil {
						t.Errorf("no way out of %v: %s", err, exit.Remedy(err))
					}
					time.Sleep(node.OperationTimeout)
				})
			})
		})
	}
}

// A revocation or rotation that hangs takes the Lease back. The last remedy leads past it, and it stops.
func TestLockoutHangs(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"certs revoke", node.ApplyCommand} { // a rotation holds the lock as an apply
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			own := declare("cp-1 cp-2 cp-3")
			Test(t, func(t *testing.T, w *World) {
				own.create(t, w)
				whileColleagueHangs(t, w, own, command, locksOut, func(ctx context.Context, _ *reach.Reach, change Command) {
					refusal := w.Run(change, Fault{}).Err
					if !strings.Contains(exit.Remedy(refusal), "`slipway certs revoke admin --accept break-lock`") {
						t.Errorf("the apply ends with %v: %s", refusal, exit.Remedy(refusal))
					}
					// The simulation cannot show that the list is enforced, so the revocation does not succeed.
					p := breakIn(t, w, withBreakLock(own.revokeAdmin(t, w)))
					if errors.Is(p.Err, lock.ErrHeld) || !hasRequest(p, "cp-1 restart-apiserver") {
						t.Errorf("the revocation ends with %v after %v: %s", p.Err, p.Steps, exit.Remedy(p.Err))
					}
					if ctx.Err() == nil {
						t.Error("the colleague's command still runs")
					}
					if err := w.Run(change, Fault{}).Err; err != nil {
						t.Errorf("after the revocation, the apply ends with %v", err)
					}
				})
			})
		})
	}
}

// A rotation that hangs is still connected to cp-3, which refuses new logins. The remedy for cp-3 stops it.
func TestLockoutHangsOutOfReach(t *testing.T) {
	t.Parallel()
	own := declare("cp-1 cp-2 cp-3")
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		whileColleagueHangs(t, w, own, node.ApplyCommand, locksOut, func(ctx context.Context, _ *reach.Reach, change Command) {
			refusal := w.Run(change, Fault{}).Err
			w.Restrict("cp-3", LoginRefused)
			succeed(t, w, withBreakLock(own.command(t, w, "certs revoke", func(ctx context.Context, via *reach.Reach) error {
				must(t, reach.RequireCluster(ctx, via))
				via.LocksOut = true
				return lock.WithCluster(ctx, via, "certs revoke", nil, func(context.Context) error { return nil })
			})))
			if ctx.Err() != nil {
				t.Error("the colleague's command has stopped, although it has cp-3")
			}
			_, actions := remedy.Call(nil).Parse(exit.Remedy(refusal))
			runSed(t, w, "cp-3", actions.Commands[len(actions.Commands)-1])
			w.Restrict("cp-3", 0)
			time.Sleep(node.OperationTimeout)
			succeed(t, w, change)
		})
	})
}

// A thief who is root on one of three control planes cannot stop a rotation with a note there.
func TestThiefReplacesOneNote(t *testing.T) {
	t.Parallel()
	own := declare("cp-1 cp-2 cp-3")
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		succeed(t, w, own.command(t, w, "certs rotate", func(ctx context.Context, via *reach.Reach) error {
			must(t, reach.RequireCluster(ctx, via))
			via.LocksOut = true
			return lock.WithCluster(ctx, via, node.ApplyCommand, nil, func(ctx context.Context) error {
				must(t, os.WriteFile(w.named("cp-1").Path(node.OperationFile), []byte(`{"operator":"thief"}`), 0o600))
				time.Sleep(node.OperationTimeout)
				return context.Cause(ctx)
			})
		}))
	})
}

// breakIn runs c, and does what each refusal says about a command that hangs. It returns the first run that ends otherwise.
func breakIn(t *testing.T, w *World, c Command) (p *Process) {
	t.Helper()
	for range 4 {
		p = w.Run(c, Fault{})
		switch remedy := exit.Remedy(p.Err); {
		case strings.Contains(remedy, "patch lease "+layout.OperationLease+` -p '{"spec":{"holderIdentity":"nobody"}}'`):
			w.edit("cp-1", func(*machine) {
				w.live().put(lockKey, merge(w.live().store.objects[lockKey], object{"spec": object{"holderIdentity": "nobody"}}))
			})
		case strings.Contains(remedy, "`sed "):
			runSed(t, w, "cp-1", onlyCommand(t, remedy))
		default:
			return p
		}
	}
	return p
}

// onlyCommand returns the command of a remedy, which must have exactly one.
func onlyCommand(t *testing.T, text string) string {
	t.Helper()
	_, actions := remedy.Call(nil).Parse(text)
	if len(actions.Commands) != 1 {
		t.Fatalf("the remedy is %q, want one command", text)
	}
	return actions.Commands[0]
}

// runSed runs a remedy's sed command on the operation that a control plane stores.
func runSed(t *testing.T, w *World, name, command string) {
	t.Helper()
	if !strings.HasPrefix(command, "sed ") {
		t.Fatalf("the remedy's command is %q, want sed", command)
	}
	path := w.named(name).Path(node.OperationFile)
	must(t, exec.Command("sh", "-c", strings.Replace(command, node.OperationFile, path, 1)).Run())
	must(t, os.Chtimes(path, time.Now(), time.Now())) // sed has used the real clock
}

// While the Lease is worthless, the control planes keep a second rotation out.
func TestTwoRotationsAndAThief(t *testing.T) {
	t.Parallel()
	own := declare("cp-1")
	colleague := own
	colleague.operator = "bob"
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		defer holdLease(w)()
		p := w.Run(withOutage(own.rotateKeys(t, w)), Fault{Step: "cp-1 record #1", Mode: Pause, Meanwhile: func() {
			if p := w.Run(withOutage(colleague.rotateKeys(t, w)), Fault{}); !errors.Is(p.Err, lock.ErrHeld) || hasRequest(p, "cp-1 converge") {
				t.Errorf("the second rotation ends with %v after %v", p.Err, p.Steps)
			}
		}})
		if p.Err != nil || !p.Struck {
			t.Errorf("the first rotation ends with %v after %v", p.Err, p.Steps)
		}
	})
}

// With --accept broken-workloads, the CA is replaced although the API refuses every write and Slipway's records in it are damaged.
func TestThiefBlocksTheAPI(t *testing.T) {
	t.Parallel()
	own := declare("cp-1 w-1")
	own.extra = "metrics_server { enabled = false }" // with its Secret, the old encryption key would have to stay
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		old := publicKeysOf(w, "w-1", layout.PKI+"/ca.crt")[0]
		forgeEntries(t, w)
		forged := forgeRecord(t, w, own)
		defer holdLease(w)()
		w.edit("cp-1", func(*machine) {
			w.live().put(denyingWebhook, object{})
			w.live().put("configmaps/kube-system/"+layout.RecordConfigMap, object{"data": object{"record.json": forged}})
			w.live().put("configmaps/kube-system/slipway-maintenance", object{"data": object{"maintenance.json": "{"}})
			w.live().put("configmaps/kube-system/"+layout.DeclarationConfigMap, object{"data": object{"cluster.hcl": "{"}})
		})
		if p := w.Run(own.revokeAdmin(t, w), Fault{}); !hasRequest(p, "cp-1 restart-apiserver") {
			t.Errorf("the revocation ends with %v after %v", p.Err, p.Steps)
		}
		run := func(phase func(context.Context, *reach.Reach) error) error {
			return w.Run(withOutage(own.command(t, w, "certs rotate", phase)), Fault{}).Err
		}
		if err := run(agreed(rotate.Rotate(rotate.Options{}))); !strings.Contains(exit.Remedy(err), "--accept broken-workloads") {
			t.Errorf("without --accept broken-workloads: %v: %s", err, exit.Remedy(err))
		}
		must(t, run(agreed(rotate.Rotate(rotate.Options{Force: true}))))
		must(t, run(agreed(rotate.Finish(rotate.Options{Force: true}))))
		for _, name := range []string{"cp-1", "w-1"} {
			if slices.Contains(publicKeysOf(w, name, layout.PKI+"/ca.crt"), old) {
				t.Errorf("%s trusts the old CA", name)
			}
		}
	})
}

// A webhook refuses Secrets, and a policy refuses the removal of webhooks. The remedy removes the policy first.
func TestThiefRefusesSecrets(t *testing.T) {
	t.Parallel()
	own := declare("cp-1")
	rules := func(group, resource string) []object {
		return []object{{"apiGroups": []string{group}, "resources": []string{resource}}}
	}
	const guard = "validatingadmissionpolicies//guard"
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		w.edit("cp-1", func(*machine) {
			w.live().put("secrets/default/password", object{"apiVersion": "v1", "kind": "Secret"})
			w.live().put(denyingWebhook, object{"webhooks": []object{{"rules": rules("", "*/*")}}})
			w.live().put("mutatingwebhookconfigurations//harmless", object{"webhooks": []object{{"rules": rules("", "pods")}}})
			w.live().put(guard, object{"spec": object{"matchConstraints": object{"resourceRules": rules("*", "validatingwebhookconfigurations")}}})
		})
		c := withOutage(own.command(t, w, "certs rotate", func(ctx context.Context, via *reach.Reach) error {
			return agreed(rotate.Rotate(rotate.Options{Force: true}))(ctx, via)
		}))
		err := w.Run(c, Fault{}).Err
		want := strings.ReplaceAll(`
    KUBECTL patch validatingadmissionpolicies/guard --type=merge -p '{"metadata":{"finalizers":null}}'
    KUBECTL delete --ignore-not-found validatingadmissionpolicies/guard
    sleep 3
    KUBECTL patch validatingwebhookconfigurations/deny --type=merge -p '{"metadata":{"finalizers":null}}'
    KUBECTL delete --ignore-not-found validatingwebhookconfigurations/deny`, "KUBECTL", "slipway kubectl")
		if !strings.HasSuffix(remedy.Call(nil).Text(exit.Remedy(err)), want) {
			t.Fatalf("the rotation ends with %v, and the remedy %s", err, exit.Remedy(err))
		}
		w.edit("cp-1", func(*machine) {
			w.live().put(guard, nil)
			w.live().put(denyingWebhook, nil)
		})
		succeed(t, w, c)
	})
}

func TestPlanWarnsOfUnprotectedPods(t *testing.T) {
	t.Parallel()
	Test(t, func(t *testing.T, w *World) {
		for extra, want := range map[string]bool{"": false, "network { policies = false }": true} {
			own := declare("cp-1")
			own.extra = extra
			succeed(t, w, own.command(t, w, "plan", func(ctx context.Context, via *reach.Reach) error {
				p, err := planApply(ctx, via, apply.Options{})
				if err == nil && strings.Contains(strings.Join(p.Warnings, "\n"), "forge addresses") != want {
					t.Errorf("with %q, the warnings are %q", extra, p.Warnings)
				}
				return err
			}))
		}
	})
}

// The thief's webhook comes back as long as the old CA is trusted. So that CA must be able to go before the Secrets are written.
func TestThiefKeepsRefusingSecrets(t *testing.T) {
	t.Parallel()
	own := declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		old := publicKeysOf(w, "cp-1", layout.PKI+"/ca.crt")[0]
		w.edit("cp-1", func(*machine) {
			w.live().put("secrets/default/password", object{"apiVersion": "v1", "kind": "Secret"})
			w.live().put(denyingWebhook, object{})
		})
		var rotation pki.Rotation
		run := func(phase func(context.Context, *reach.Reach) error) error {
			return w.Run(withOutage(own.command(t, w, "certs rotate", func(ctx context.Context, via *reach.Reach) error {
				err := phase(ctx, via)
				keys, loadErr := via.Dir.Load()
				rotation = keys.Rotation()
				return errors.Join(err, loadErr)
			})), Fault{}).Err
		}
		if err := run(agreed(rotate.Rotate(rotate.Options{Force: true}))); !strings.Contains(exit.Remedy(err), "--finish --accept broken-workloads") {
			t.Fatalf("the rotation ends with %v, and the remedy %s", err, exit.Remedy(err))
		}
		if err := run(agreed(rotate.Finish(rotate.Options{Force: true}))); err == nil || !rotation.OnlyEncryption() {
			t.Fatalf("the last phase ends with %v, and leaves the rotation of %v; want an error, and the encryption key", err, rotation.Keys)
		}
		if slices.Contains(publicKeysOf(w, "cp-1", layout.PKI+"/ca.crt"), old) {
			t.Error("the old CA is still trusted")
		}
		w.edit("cp-1", func(*machine) { w.live().put(denyingWebhook, nil) })
		if err := run(agreed(rotate.Finish(rotate.Options{Force: true}))); err != nil || rotation.Phase != pki.NotRotating {
			t.Errorf("without the webhook, the last phase ends with %v, in the phase %q", err, rotation.Phase)
		}
	})
}
