//go:build bench

package bench

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui/look"
	"github.com/slipway/slipway/test/harness"
)

// TestBenchFull measures the commands that read or write etcd's data, on clusters that hold much of it. Each stands beside
// the plain tool or its floor. It writes build/results/full-cluster.md. BENCH_MEGABYTES lists the sizes, and BENCH_SHAPE=custom
// fills with many small custom resources in place of Secrets and ConfigMaps.
func TestBenchFull(t *testing.T) {
	if os.Getenv("BENCH_MACHINES") == "" {
		defer func(usual []string) { benchMachines = usual }(benchMachines)
		benchMachines = []string{"cp-1", "cp-2", "cp-3", "w-1"}
	}
	computer, err := harness.ThisMachine()
	harness.NoError(t, err)
	text := fmt.Sprintf("# A full cluster\n\nWritten by `make bench RUN=TestBenchFull`, commit %s, on %s. The cluster has %s.\n",
		harness.MeasuredCommit(t), computer, benchShape())
	for size := range strings.SplitSeq(cmp.Or(os.Getenv("BENCH_MEGABYTES"), "50,450"), ",") {
		megabytes, err := strconv.Atoi(size)
		if err != nil {
			t.Fatalf("BENCH_MEGABYTES: %v", err)
		}
		f := &full{megabytes: megabytes}
		t.Run(size+" MB", func(t *testing.T) {
			t.Run("slipway", f.slipway)
			t.Run("kubeadm", f.kubeadm)
			t.Run("upgrade", f.upgrade)
		})
		text += fmt.Sprintf("\n## %d MB\n\n| what | time | beside | ratio | memory | line | |\n|---|---|---|---|---|---|---|\n%s", megabytes, f.rows)
	}
	t.Log("\n" + text)
	harness.WriteResult(t, "full-cluster", text)
}

// full is the measurement at one size.
type full struct {
	megabytes int
	c         *harness.Cluster
	files     map[string]map[string][]byte // for kubeadm's machines
	backup    string
	verified  time.Duration // by backup verify
	restored  time.Duration // the outage of Slipway's restore
	restarted time.Duration // the outage of a plain restart
	filled    time.Duration // the creation of the Secrets
	rows      string
}

// cost is what one command has taken.
type cost struct {
	took            time.Duration
	memory, scratch int64 // the peaks of the command and of its temporary API server, in bytes
	line            int64 // bytes in both directions between the operator and the machines
	note            string
	said            string
}

// add adds a row. beside names what has taken other; it is "" for nothing.
func (f *full) add(t *testing.T, what string, c cost, beside string, other time.Duration) {
	t.Helper()
	cells := []string{what, fmt.Sprintf("%.1f s", c.took.Seconds()), "", "", "", "", c.note}
	if beside != "" && other > 0 {
		cells[2], cells[3] = fmt.Sprintf("%s: %.1f s", beside, other.Seconds()), fmt.Sprintf("%.2f", c.took.Seconds()/other.Seconds())
	}
	if c.memory > 0 {
		cells[4], cells[5] = fmt.Sprintf("%d MB", c.memory/1e6), fmt.Sprintf("%d MB", c.line/1e6)
	}
	if c.scratch > 0 {
		cells[4] += fmt.Sprintf(", and %d MB for its API server", c.scratch/1e6)
	}
	row := "| " + strings.Join(cells, " | ") + " |\n"
	t.Log(row)
	f.rows += row
}

// run runs slipway, which must end with that exit code and print want.
func (f *full) run(t *testing.T, code int, want string, args ...string) (c cost) {
	t.Helper()
	syscall.Sync()
	var said bytes.Buffer
	cmd := exec.CommandContext(t.Context(), f.c.Binary, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = f.c.Dir, &said, &said
	cmd.Env = append(os.Environ(), "GOGC=", "GOMEMLIMIT=") // as a user has them
	scratch := watchScratchServer()
	before, began := f.c.Uploaded()+f.c.Downloaded(), time.Now()
	memory, err := runWithPeakMemory(cmd)
	c = cost{said: said.String(), took: time.Since(began), memory: memory, scratch: scratch(), line: f.c.Uploaded() + f.c.Downloaded() - before}
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(said.String(), want) {
		t.Fatalf("slipway %s: %v, want exit code %d and %q\n%s", args, err, code, want, last(said.String(), 6000))
	}
	harness.NoError(t, os.WriteFile(filepath.Join(f.c.Root, "build", fmt.Sprintf("full-%d-%s.log", f.megabytes, logName(args))), said.Bytes(), 0o600))
	return c
}

// watchScratchServer follows the API server that reads a backup. The returned function ends that, and tells its peak memory.
func watchScratchServer() func() int64 {
	stop, peak := make(chan struct{}), make(chan int64)
	go func() {
		for {
			if out, err := exec.Command("pgrep", "-f", "token-auth-file=.*slipway-verify-").Output(); err == nil {
				pid, _ := strconv.Atoi(strings.Fields(string(out))[0])
				peak <- peakMemory(pid)
				return
			}
			select {
			case <-stop:
				peak <- 0
				return
			case <-time.After(time.Second):
			}
		}
	}()
	return func() int64 {
		close(stop)
		return <-peak
	}
}

func timed(do func()) time.Duration {
	began := time.Now()
	do()
	return time.Since(began)
}

// write writes the cluster file, with room in etcd for twice the data.
func (f *full) write(body string) string {
	path := f.c.Write(body)
	f.c.ReplaceIn(path, "etcd {", fmt.Sprintf("etcd {\n  quota_gib = %d", min(8, 2+f.megabytes/400)))
	return path
}

func (f *full) slipway(t *testing.T) {
	f.c = harness.NewCluster(t, "bench", benchNet, benchLab()...)
	f.c.Must("apply", "-f", f.write(benchFile()))
	f.files = map[string]map[string][]byte{}
	for _, machine := range benchMachines {
		if len(benchPlanes()) > 1 {
			f.files[machine] = sharedFiles(f.c, machine)
		}
	}
	f.filled = fill(t, f.c, f.c.Config(), f.megabytes)
	f.backup = filepath.Join(f.c.Dir, "full.slipway")
	f.c.Must("backup", "create", f.backup)
	t.Run("create", f.create)
	t.Run("read", f.read)
	t.Run("doctor", func(t *testing.T) {
		f.add(t, "`doctor --out`", f.run(t, 0, "Wrote", "doctor", "--out", "help.tar.gz"), "", 0)
	})
	t.Run("image", f.image)
	t.Run("restore", f.restore)
	t.Run("defrag", f.defrag)
	t.Run("start", f.start)
	t.Run("recover", f.recover)
	t.Run("rotate", f.rotate)
}

// upgrade fills a cluster of the previous minor version, and upgrades it.
func (f *full) upgrade(t *testing.T) {
	t.Setenv("KUBERNETES", harness.PreviousVersion)
	f.c = harness.NewCluster(t, "bench", benchNet, benchLab()...)
	f.c.Must("apply", "-f", f.write(benchFile()))
	fill(t, f.c, f.c.Config(), f.megabytes)
	floor := f.plainRestart(t)
	t.Setenv("KUBERNETES", harness.DefaultVersion)
	f.write(benchFile())
	var whole cost
	down := outageDuring(t, f.c.Config(), func() { whole = f.run(t, 0, "", "apply", "--yes") })
	f.add(t, "`apply` of the next minor version, with its backup", whole, "a plain restart", floor)
	f.add(t, "its longest time without an answer", down.cost(), "", 0)
}

// image loads an image of one large program into all machines. Its layer is not packed, as docker save writes it.
func (f *full) image(t *testing.T) {
	const save = `cd "$0"; tar -cf layer.tar "$1"; sum=$(sha256sum <layer.tar | cut -c-64)
echo '{"os": "linux", "architecture": "amd64", "rootfs": {"type": "layers", "diff_ids": ["sha256:'$sum'"]}}' >config
echo '[{"Config": "config", "RepoTags": ["example.com/large:test"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf image.tar config layer.tar manifest.json`
	path := filepath.Join(t.TempDir(), "image.tar")
	f.c.OnHost("sh", "-ec", save, filepath.Dir(path), f.c.Binary)
	file, err := os.Stat(path)
	harness.NoError(t, err)
	f.add(t, fmt.Sprintf("`image load` of %d MB", file.Size()/1e6), f.run(t, 0, "", "image", "load", path), "", 0)
}

func (f *full) start(t *testing.T) {
	floor := f.plainRestart(t)
	f.add(t, "`stop`, with its backup", f.run(t, 0, "", "stop", "--yes"), "", 0)
	booted := timed(func() { f.c.Lab("start", benchMachines...) })
	started := f.run(t, 0, "", "start")
	started.took += booted
	f.add(t, "`start`, from the power button", started, "a plain restart", floor)
}

// rewriteStage matches the end of the stage that rewrites the Secrets.
var rewriteStage = regexp.MustCompile(`(?s): encrypt \(.*?: done in ([^,\n]+)`)

func (f *full) rotate(t *testing.T) {
	whole := f.run(t, 0, "", "certs", "rotate", "--yes")
	f.add(t, "`certs rotate`", whole, "", 0)
	if stage := rewriteStage.FindStringSubmatch(whole.said); stage != nil && !isCustomShape() {
		took, err := time.ParseDuration(strings.ReplaceAll(stage[1], " ", ""))
		harness.NoError(t, err)
		f.add(t, "its rewrite and check of the Secrets", cost{took: took}, "their creation", f.filled)
	}
}

// logName returns the words of a command line before its first path or flag.
func logName(args []string) string {
	end := slices.IndexFunc(append(slices.Clip(args), "-"), func(arg string) bool { return strings.ContainsAny(arg, "-/") })
	return strings.Join(args[:end], "-")
}

// create compares the medians of three runs.
func (f *full) create(t *testing.T) {
	var own []cost
	var plain []time.Duration
	for range 3 {
		syscall.Sync()
		plain = append(plain, timed(func() { f.c.Etcdctl("cp-1", "etcdctl snapshot save /var/lib/plain.db") }))
		f.c.Exec("cp-1", "rm", "/var/lib/plain.db")
		own = append(own, f.run(t, 0, "", "backup", "create", f.backup, "--accept", "replace-file"))
	}
	slices.Sort(plain)
	slices.SortFunc(own, func(a, b cost) int { return cmp.Compare(a.took, b.took) })
	f.add(t, "`backup create`", own[1], "`etcdctl snapshot save` on the machine", plain[1])
}

// read measures the commands that start an API server over the backup. One of the namespaces is emptied for them.
func (f *full) read(t *testing.T) {
	verify := f.run(t, 0, "read every object", "backup", "verify", f.backup)
	f.add(t, "`backup verify`", verify, "", 0)
	f.verified = verify.took
	beside := func(what string, c cost) { f.add(t, what, c, "`backup verify`", f.verified) }
	beside("`backup show`", f.run(t, 0, fillName(0), "backup", "show", f.backup))
	beside("`backup show` of one object", f.run(t, 0, "name: "+fillName(0),
		"backup", "show", f.backup, "-n", fillNamespace(0), fillResources()[0].Resource+"/"+fillName(0), "-o", "yaml"))
	for _, r := range fillResources() {
		f.c.Kubectl("-n", fillNamespace(0), "delete", r.Resource, "-l", fillLabel, "--wait=false")
	}
	beside("`backup diff`", f.run(t, exit.Changes, fillName(0), "backup", "diff", f.backup))
	beside("`backup undelete` of a hundredth", f.run(t, 0, fillName(0), "backup", "undelete", "-n", fillNamespace(0), "--from", f.backup, "--yes"))
	f.run(t, 0, "0 differences", "backup", "diff", f.backup, "-n", fillNamespace(0))
}

func (f *full) defrag(t *testing.T) {
	own := f.run(t, 0, "freed", "etcd", "defrag", "--all", "--yes")
	f.add(t, "`etcd defrag`, with its snapshot", own, "`etcdctl defrag` of each", timed(func() {
		for _, machine := range benchPlanes() {
			f.c.Etcdctl(machine, "etcdctl defrag --command-timeout=10m")
		}
	}))
}

// recover loses all control planes but the first, and then adds one.
func (f *full) recover(t *testing.T) {
	lost := benchPlanes()[1:]
	if len(lost) == 0 {
		t.Skip("there is one control plane")
	}
	floor, config, rest := f.plainRestart(t), f.c.Config(), benchFile()
	for _, machine := range lost {
		f.c.Remove(machine)
		rest = strings.Replace(rest, harness.NodeBlock(machine, roleOf(machine), harness.LastOctet(machine)), "", 1)
	}
	f.write(rest)
	var whole cost
	down := outageDuring(t, config, func() { whole = f.run(t, 0, "", "etcd", "recover", "--gone", strings.Join(lost, ","), "--yes") })
	f.add(t, "`etcd recover`", whole, "", 0)
	f.add(t, "until the API answers", down.cost(), "a plain restart", floor)
	f.c.LabUp(benchLab()...)
	f.write(benchFile())
	f.add(t, "`apply` with "+look.Plural(len(lost), "new control plane"), f.run(t, 0, "", "apply", "--yes"), "a plain restart", floor)
}

func benchPlanes() []string {
	return slices.DeleteFunc(slices.Clone(benchMachines), func(m string) bool { return roleOf(m) == "worker" })
}
