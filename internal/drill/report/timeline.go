package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	pageWidth = 1200.0
	gutter    = 112.0 // for the labels of lanes
	stageBar  = 20.0
	apiHeight = 58.0
	latHeight = 84.0
	cell      = 15.0 // a node's lane of polls
	ribbon    = 18.0 // a lane of what something is
	apart     = 26.0 // between groups of lanes
	binWidth  = 4.0
)

// timeline draws the whole drill on one time axis.
func (r *Report) timeline() *canvas {
	c := &canvas{Width: pageWidth, left: gutter, right: pageWidth - 46, seconds: max(r.Seconds, 1)}
	y := c.stages(r.Stages, 22)
	top := y
	y = c.density(r, y+apart)
	y = c.latencies(r, y+apart)
	y = c.polls(r, y+apart)
	y = c.aspects(r, y+apart)
	y = c.nodes(r, y+apart-8)
	c.axis(y, top)
	for _, o := range r.Outages {
		if o.Kind != Poll {
			c.span(o.Start, o.Start+o.Seconds, 14, y-14, "outage", fmt.Sprintf("%s out for %.2f s at +%.1f s, %d failed: %s", o.Of(), o.Seconds, o.Start, o.Failed, o.Error))
		}
	}
	c.marks(r.Recovery, y)
	c.Height = y + 30
	return c
}

// stages draws them in as few rows as keep those apart that overlap.
func (c *canvas) stages(stages []Stage, y float64) float64 {
	c.label(y+14, "strong", "stage")
	var ends []float64 // of the last one in each row
	for i, s := range stages {
		row := slices.IndexFunc(ends, func(end float64) bool { return end <= s.Start+1e-9 })
		if row < 0 {
			row, ends = len(ends), append(ends, 0)
		}
		ends[row] = s.Start + s.Seconds
		class := fmt.Sprintf("stage tint%d", i%2)
		if s.Failed {
			class = "stage bad"
		}
		at := y + float64(row)*(stageBar+3)
		c.span(s.Start, s.Start+s.Seconds, at, stageBar, class, fmt.Sprintf("%s, +%.1f s to +%.1f s (%.1f s): %d requests, %d failed, %d slow", s.Label(), s.Start, s.Start+s.Seconds, s.Seconds, s.API.Requests, s.API.Failed, s.API.Slow))
		c.within(s.Start, s.Start+s.Seconds, at+14, "on", s.Label())
	}
	return y + float64(len(ends))*(stageBar+3)
}

// density draws how many requests there were, and marks each that failed or was slow.
func (c *canvas) density(r *Report, y float64) float64 {
	c.label(y+12, "strong", "API requests")
	c.label(y+27, "", fmt.Sprintf("%g per second", r.Rate))
	bins := c.bins(only(r.Samples, ofAPI), 1/r.Rate, 2)
	most := 1
	for _, b := range bins {
		most = max(most, b.Requests)
	}
	bottom := y + apiHeight
	for _, b := range bins {
		tell := fmt.Sprintf("+%.1f s: %d requests, %d failed, %d failed twice, %d slow",
			b.from, b.Requests, b.Failed, b.FailedTwice, b.Slow)
		height := func(n int) float64 { return roundCoordinate(float64(n) / float64(most) * apiHeight) }
		at := bottom
		for _, part := range []struct {
			n     int
			class string
		}{{b.Requests - b.Failed, "good"}, {b.Failed, "bad"}} {
			if h := height(part.n); h > 0 {
				at -= h
				c.span(b.from, b.to, at, h, part.class, tell)
			}
		}
	}
	c.rule(bottom)
	for _, s := range only(r.Samples, ofAPI) {
		if class := mark(s); class != "" {
			c.Boxes = append(c.Boxes, box{c.x(s.At) - 1, bottom + 3, 2, 8, class, tell(s)})
		}
	}
	return bottom + 11
}

// mark returns the CSS class of a failed or slow sample, and "" for others.
func mark(s Sample) string {
	switch {
	case s.failedTwice():
		return "bad"
	case s.failed():
		return "bad soft"
	case s.slow():
		return "slow"
	}
	return ""
}

func tell(s Sample) string {
	what := fmt.Sprintf("%s at +%.2f s", s.Kind, s.At)
	if s.Node != "" {
		what = fmt.Sprintf("%s through %s at +%.2f s", s.Kind, s.Node, s.At)
	}
	switch {
	case s.Error == "":
		return fmt.Sprintf("%s: answered after %.2f s", what, s.Seconds)
	case s.Retry == nil:
		return fmt.Sprintf("%s: failed after %.2f s: %s", what, s.Seconds, s.Error)
	case s.Retry.Error == "":
		return fmt.Sprintf("%s: failed after %.2f s (%s), served by a retry after %.2f s",
			what, s.Seconds, s.Error, s.Retry.Seconds)
	}
	return fmt.Sprintf("%s: failed after %.2f s: %s; and again after %.2f s: %s",
		what, s.Seconds, s.Error, s.Retry.Seconds, s.Retry.Error)
}

// latencies draws the median and the slowest on a logarithmic scale from 1 ms to 10 s.
func (c *canvas) latencies(r *Report, y float64) float64 {
	c.label(y+12, "strong", "API latency")
	c.label(y+27, "", "median, slowest")
	bottom := y + latHeight
	height := func(seconds float64) float64 {
		return roundCoordinate(bottom - min(max(math.Log10(max(seconds, 1e-3)/1e-3)/4, 0), 1)*latHeight)
	}
	for _, g := range []struct {
		at  float64
		say string
	}{{0.01, "10 ms"}, {0.1, "100 ms"}, {1, "1 s"}} {
		c.Lines = append(c.Lines, line{c.left, height(g.at), c.right, height(g.at), "rule faint"})
		c.Texts = append(c.Texts, text{c.right + 6, height(g.at) + 3, "scale", g.say})
	}
	var middle [][2]float64
	bins := c.bins(only(r.Samples, ofAPI), 1/r.Rate, 2)
	for _, b := range bins {
		if b.Max == 0 {
			continue
		}
		class := "range"
		if b.Max > SlowSeconds {
			class = "range slow"
		}
		tell := fmt.Sprintf("+%.1f s: median %.1f ms, slowest %.1f ms", b.from, b.P50*1000, b.Max*1000)
		c.span(b.from, b.to, height(b.Max), max(1, height(b.P50)-height(b.Max)), class, tell)
		middle = append(middle, [2]float64{c.x((b.from + b.to) / 2), height(b.P50)})
	}
	c.Paths = append(c.Paths, path{curve(middle, 5*binWidth), "median"})
	c.rule(bottom)
	return bottom
}

// polls draws a lane for each node that the Service was polled through.
func (c *canvas) polls(r *Report, y float64) float64 {
	c.Texts = append(c.Texts, text{c.left, y - 6, "caption", fmt.Sprintf("Service through kube-proxy of each node, %g polls per second each", r.PollRate)})
	for _, n := range r.Nodes {
		samples := only(r.Samples, func(s Sample) bool { return s.Node == n.Name })
		if len(samples) == 0 {
			continue
		}
		c.label(y+11, "", n.Name)
		for _, b := range c.bins(samples, 1/r.PollRate, 1) {
			class := "good"
			switch {
			case b.Failed > 0:
				class = "bad"
			case b.Slow > 0:
				class = "slow"
			case b.Requests == 0:
				class = "unknown"
			}
			c.span(b.from, b.to, y, cell-3, class, fmt.Sprintf("%s, +%.1f s: %d polls, %d failed, %d slow, %d not measured", n.Name, b.from, b.Requests, b.Failed, b.Slow, b.Unmeasured))
		}
		y += cell
	}
	return y
}

// axis writes the time under everything, and draws it through.
func (c *canvas) axis(y, top float64) {
	step := 1.0
	for _, s := range []float64{2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600} {
		if c.seconds/step > 14 {
			step = s
		}
	}
	for at := 0.0; at <= c.seconds; at += step {
		c.Lines = append(c.Lines, line{c.x(at), top + 6, c.x(at), y + 6, "rule faint"})
		say := fmt.Sprintf("%gs", at)
		if c.seconds >= 120 {
			say = fmt.Sprintf("%d:%02d", int(at)/60, int(at)%60)
		}
		c.Texts = append(c.Texts, text{c.x(at), y + 20, "tick", say})
	}
}

// aspects draws who led etcd and who had the endpoint's address.
func (c *canvas) aspects(r *Report, y float64) float64 {
	for _, a := range []struct {
		what      Aspect
		name, say string
	}{{Leader, "etcd leader", "leads etcd"}, {VIPHolder, "VIP holder", "has the endpoint's address"}} {
		spells := r.periods(a.what, "")
		if len(spells) == 0 {
			continue
		}
		c.label(y+13, "strong", a.name)
		for _, s := range spells {
			class, who := "none", "nobody"
			if i := slices.IndexFunc(r.Nodes, func(m Machine) bool { return m.Name == s.is }); i >= 0 {
				class, who = fmt.Sprintf("c%d", i%8), s.is
			} else if s.is != "" { // the address on two machines
				class, who = "bad", s.is
			}
			c.span(s.from, s.to, y, ribbon, class, fmt.Sprintf("%s %s, +%.1f s to +%.1f s", who, a.say, s.from, s.to))
			c.within(s.from, s.to, y+13, "on", who)
		}
		y += ribbon + 6
	}
	return y
}

// nodes draws each node's version, and above it when it was worked on, cordoned, or not Ready.
func (c *canvas) nodes(r *Report, y float64) float64 {
	c.Texts = append(c.Texts, text{c.left, y + 8, "caption", "Nodes: version of the kubelet; at work, cordoned, not Ready"})
	y += 15
	for _, n := range r.Nodes {
		versions := r.periods(KubeletVersion, n.Name)
		if len(versions) == 0 {
			continue
		}
		c.label(y+14, "", n.Name)
		for _, s := range versions {
			class := "version"
			if s.is == r.To {
				class = "version new"
			}
			c.span(s.from, s.to, y+5, ribbon-3, class,
				fmt.Sprintf("%s runs %s, +%.1f s to +%.1f s", n.Name, s.is, s.from, s.to))
			c.within(s.from, s.to, y+16, "on", s.is)
		}
		for _, s := range r.periods(NodeCordoned, n.Name) {
			if s.is == "yes" {
				c.span(s.from, s.to, y+5, ribbon-3, "cordoned",
					fmt.Sprintf("%s cordoned, +%.1f s to +%.1f s", n.Name, s.from, s.to))
			}
		}
		for _, s := range r.periods(NodeReady, n.Name) {
			if s.is != "yes" {
				c.span(s.from, s.to, y+5, ribbon-3, "notready",
					fmt.Sprintf("%s not Ready (%s), +%.1f s to +%.1f s", n.Name, s.is, s.from, s.to))
			}
		}
		for _, st := range r.Stages {
			for _, p := range st.Nodes {
				if p.Node == n.Name {
					c.span(p.Start, p.Start+p.Seconds, y, 4, workClass(p),
						fmt.Sprintf("%s on %s, +%.1f s to +%.1f s", st.Name, n.Name, p.Start, p.Start+p.Seconds))
				}
			}
		}
		y += ribbon + 7
	}
	return y
}

func workClass(p NodeStage) string {
	if p.Failed {
		return "bad"
	}
	return "work"
}

// marks draws vertical lines for the fault, its reversal, the resumption of writes, and the full recovery.
func (c *canvas) marks(broken *Recovery, bottom float64) {
	if broken == nil {
		return
	}
	type mark struct {
		at              float64
		class, say, how string
	}
	all := []mark{{broken.Broke, "hurt", "broken", broken.What + " on " + strings.Join(broken.Nodes, ", ")}}
	if broken.Mended > 0 {
		all = append(all, mark{broken.Mended, "healed", "taken back", "what was done is taken back"})
	}
	if broken.Resumed > 0 {
		all = append(all, mark{broken.Resumed, "healed", "writes again", "the API takes writes again, " + broken.DescribeWriteGap()})
	}
	if broken.Whole > 0 {
		all = append(all, mark{broken.Broke + broken.Whole, "healed", "whole again", "all is as before, " + broken.DescribeRecoveryTime()})
	}
	slices.SortStableFunc(all, func(a, b mark) int { return cmp.Compare(a.at, b.at) })
	free := 0.0 // where the last word ended
	for _, m := range all {
		c.span(m.at, m.at, 14, bottom-14, "mark "+m.class, fmt.Sprintf("+%.1f s: %s", m.at, m.how))
		if x := c.x(m.at); x >= free {
			const letter = 5.6
			c.Texts = append(c.Texts, text{x, 10, "said " + m.class, m.say})
			free = x + letter*float64(len(m.say)) + 10
		}
	}
}

// period is a time span in which an aspect had one value.
type period struct {
	from, to float64
	is       string
}

// periods returns the periods of one aspect until the end of the drill.
func (r *Report) periods(what Aspect, node string) []period {
	var out []period
	changes := slices.Clone(r.Changes)
	slices.SortStableFunc(changes, func(a, b Change) int { return cmp.Compare(a.At, b.At) })
	for _, c := range changes {
		if c.What != what || c.Node != node {
			continue
		}
		if n := len(out); n > 0 {
			out[n-1].to = c.At
		}
		out = append(out, period{c.At, r.Seconds, c.Value})
	}
	return out
}

// bin summarizes the samples in one column of the chart.
type bin struct {
	from, to float64
	Stats
}

// bins groups samples that were scheduled every so many seconds. All bins span the same whole number of intervals, and
// no fewer than least. Empty bins are omitted.
func (c *canvas) bins(samples []Sample, every, least float64) []bin {
	if len(samples) == 0 {
		return nil
	}
	width := every * max(math.Ceil(c.seconds*binWidth/(c.right-c.left)/every), least)
	zero := samples[0].At - every/2
	var out []bin
	for i := 0; i < len(samples); {
		n := math.Floor((samples[i].At - zero) / width)
		b, k := bin{from: zero + n*width, to: zero + (n+1)*width}, i
		for k < len(samples) && samples[k].At < b.to {
			k++
		}
		k = max(k, i+1)
		b.Stats = summarize(samples[i:k], Write, Read, Poll)
		out, i = append(out, b), k
	}
	return out
}

func only(samples []Sample, which func(Sample) bool) []Sample {
	var out []Sample
	for _, s := range samples {
		if which(s) {
			out = append(out, s)
		}
	}
	return out
}

func ofAPI(s Sample) bool { return s.Kind != Poll }

// canvas is a drawing in the units of its own coordinates, which the page's template writes out as SVG.
type canvas struct {
	Width, Height float64
	Boxes         []box
	Lines         []line
	Texts         []text
	Paths         []path

	left, right float64 // where the time axis begins and ends
	seconds     float64 // that it stands for
}

type box struct {
	X, Y, W, H  float64
	Class, Tell string // Tell is shown when the pointer rests on it
}

type line struct {
	X1, Y1, X2, Y2 float64
	Class          string
}

type text struct {
	X, Y       float64
	Class, Say string
}

type path struct{ D, Class string }

// x returns the horizontal position of a time.
func (c *canvas) x(at float64) float64 {
	return roundCoordinate(c.left + min(max(at, 0), c.seconds)/c.seconds*(c.right-c.left))
}

// span draws a box between two times, with a minimum width.
func (c *canvas) span(from, to, y, h float64, class, tell string) {
	x := c.x(from)
	c.Boxes = append(c.Boxes, box{x, y, max(1.5, roundCoordinate(c.x(to)-x)), h, class, tell})
}

// label writes a lane's name to its left.
func (c *canvas) label(y float64, class, say string) {
	c.Texts = append(c.Texts, text{c.left - 10, y, "label " + class, say})
}

// within writes text inside a span, if it fits.
func (c *canvas) within(from, to, y float64, class, say string) {
	const letter = 6.1
	if c.x(to)-c.x(from) > float64(len([]rune(say)))*letter+8 {
		c.Texts = append(c.Texts, text{c.x(from) + 5, y, class, say})
	}
}

func (c *canvas) rule(y float64) {
	c.Lines = append(c.Lines, line{c.left, y, c.right, y, "rule"})
}

// curve joins points; a gap in time is a gap in the line.
func curve(points [][2]float64, gap float64) string {
	var b strings.Builder
	for i, p := range points {
		command := "L"
		if i == 0 || p[0]-points[i-1][0] > gap {
			command = "M"
		}
		fmt.Fprintf(&b, "%s%.1f %.1f", command, p[0], p[1])
	}
	return b.String()
}

// roundCoordinate rounds to one decimal, which keeps the page small.
func roundCoordinate(v float64) float64 { return float64(int(v*10+0.5)) / 10 }
