package report

import "math"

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
