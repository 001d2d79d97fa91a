package hclfile

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// withLocals returns a Reader of a file with these locals. local.r is a list of 1000, and local.t a text of 100000.
func withLocals(t *testing.T, locals string) *Reader {
	t.Helper()
	dir := t.TempDir()
	loops := "%{ for a in r }%{ for b in r }${t}%{ endfor }%{ endfor }"
	if err := os.WriteFile(filepath.Join(dir, "loops.tftpl"), []byte(loops), 0o600); err != nil {
		t.Fatal(err)
	}
	text := "locals {\nr = range(1000)\nt = format(\"%0100000d\", 0)\n" + locals + "\n}\n"
	return New(filepath.Join(dir, "a.hcl"), &BlockType{Blocks: LanguageBlocks()}, Options{Text: []byte(text)})
}

// chain returns n locals, each made of the one before, for which X stands in next.
func chain(first, next string, n int) string {
	text := "l0 = " + first
	for i := range n {
		text += fmt.Sprintf("\nl%d = %s", i+1, strings.ReplaceAll(next, "X", fmt.Sprint("local.l", i)))
	}
	return text
}

func TestValuesHaveLimits(t *testing.T) {
	aliases := "a0: &a0 [x, x]\n"
	for i := range 40 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for want, cases := range map[string][]string{
		"may have 64 MiB": {
			`a = setproduct(local.r, local.r, local.r)`,
			`a = try(setproduct(local.r, local.r, local.r), [])`,
			`a = [for a in local.r : [for b in local.r : [for c in local.r : "${a}${local.t}"]]]`,
			`a = { for a in local.r : "${a}${local.t}" => 1 }`,
			`a = "%{ for a in local.r }%{ for b in local.r }${local.t}%{ endfor }%{ endfor }"`,
			`a = templatefile("loops.tftpl", { r = local.r, t = local.t })`,
			`a = format("%099999999999d", 1)`,
			`a = format("%.99999999999f", 1)`,
			`a = format(replace(local.t, "0", "%[1]s"), local.t)`,
			`a = formatlist("%09999999d", local.r)`,
			`a = formatlist("%s%d", local.t, local.r)`,
			`a = indent(99999999999, "a\nb")`,
			`a = join(local.t, split("", local.t))`,
			`a = replace(local.t, "0", local.t)`,
			`a = replace(local.t, "/0+/", replace(local.t, "0", "$0"))`,
			`a = split("", format("%02000000d", 0))`,
			`a = regexall("((((((((((((.))))))))))))", local.t)`,
			fmt.Sprintf("a = yamldecode(%q)", aliases),
			chain("local.t", `"${X}${X}"`, 40),
			chain("[local.t]", `[X, X]`, 40),
			chain("[local.t]", `concat(X, X)`, 40),
			chain("local.t", `"${X}."`, 1000),
		},
		"100 lists and maps": {
			chain("[]", "[X]", 200),
			`a = jsondecode(replace(local.t, "0", "["))`,
			`a = yamldecode(replace(local.t, "0", "["))`,
			`a = yamldecode("&a [*a]")`,
		},
		"Number out of range": {
			chain("1e300", "X * X", 30),
			`a = "x${tonumber("1e99999999")}"`,
			`a = true ? "1e99999999" * 1 : "x"`,
		},
		"2 MiB at most": {`a = jsondecode(format("%03000000d", 0))`},
	} {
		for _, locals := range cases {
			r := withLocals(t, locals)
			r.Read()
			diags := r.Diagnostics()
			if len(diags) != 1 || !strings.Contains(diags.Error(), want) || diags[0].Subject == nil {
				t.Errorf("%.100s: got %v, want one error with a place and %q", locals, diags, want)
			}
		}
	}
}

// watchEndless returns the error about a reading that holds size bytes, and does not end.
func watchEndless(r *Reader, size int) string {
	ended := make(chan struct{})
	defer close(ended)
	runtime.GC()
	return fmt.Sprint(r.Watch(func() {
		r.Read()
		held := make([]byte, size)
		r.progress.allowed.Add(-int64(maxTime))
		<-ended
		runtime.KeepAlive(held)
	}))
}

func TestReadingHasLimits(t *testing.T) {
	if got := watchEndless(withLocals(t, ""), 0); !strings.Contains(got, "takes too long") || !strings.Contains(got, "a.hcl line 3") {
		t.Errorf("got %s, want the limit of time at the last local", got)
	}
	r := withLocals(t, "")
	r.progress.allowed.Add(int64(maxTime))
	r.progress.maxMemory = 16 << 20
	if got := watchEndless(r, 64<<20); !strings.Contains(got, "too much memory") || !strings.Contains(got, "a.hcl line 3") {
		t.Errorf("got %s, want the limit of memory at the last local", got)
	}
}

func TestALargeInventoryGetsMoreTime(t *testing.T) {
	for locals, want := range map[string]time.Duration{
		`a = [for i in local.r : i]`:            maxTime,
		`a = { for i in local.r : i => i }`:     maxTime + 1000*entryTime,
		`a = [for i in local.r : { name = i }]`: maxTime + 1000*entryTime,
	} {
		r := withLocals(t, locals)
		if r.Read(); r.allowedTime() != want {
			t.Errorf("%s: got %s, want %s", locals, r.allowedTime(), want)
		}
	}
}
