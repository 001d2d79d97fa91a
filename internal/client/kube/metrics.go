package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"k8s.io/apimachinery/pkg/util/version"
)

// Metrics holds what one API server has counted since it started: requests to removed APIs, and the latency of webhooks.
type Metrics struct {
	RemovedAPIs []string                 `json:"Removed"` // used APIs that the target version lacks, as "group/version resource"
	Webhooks    map[string]time.Duration // mean duration of a call, by webhook name
}

const (
	deprecatedMetric = "apiserver_requested_deprecated_apis"
	webhookMetric    = "apiserver_admission_webhook_admission_duration_seconds"
)

// FetchMetrics reads the API server's metrics. of is the Kubernetes version against which requests to deprecated APIs are
// judged.
// https://kubernetes.io/docs/reference/using-api/deprecation-guide/
func (c *Client) FetchMetrics(ctx context.Context, of string) (Metrics, error) {
	text, err := c.Typed.Discovery().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return Metrics{}, fmt.Errorf("read the API server's metrics: %w", err)
	}
	return readUsage(text, of)
}

func readUsage(metrics []byte, of string) (u Metrics, err error) {
	target, err := version.ParseSemantic(of)
	if err != nil {
		return u, err
	}
	var few bytes.Buffer // of some 30,000 lines
	for line := range bytes.Lines(metrics) {
		if bytes.HasPrefix(line, []byte(deprecatedMetric)) || bytes.HasPrefix(line, []byte(webhookMetric)) {
			few.Write(line)
		}
	}
	var samples model.Vector
	decoder := expfmt.SampleDecoder{
		Dec: expfmt.NewDecoder(&few, expfmt.NewFormat(expfmt.TypeTextPlain)), Opts: new(expfmt.DecodeOptions),
	}
	seconds, calls := map[string]float64{}, map[string]float64{}
	for err = decoder.Decode(&samples); err == nil; err = decoder.Decode(&samples) {
		for _, s := range samples {
			switch l := s.Metric; l[model.MetricNameLabel] {
			case webhookMetric + "_sum":
				seconds[string(l["name"])] += float64(s.Value)
			case webhookMetric + "_count":
				calls[string(l["name"])] += float64(s.Value)
			case deprecatedMetric:
				if gone, never := version.ParseGeneric(string(l["removed_release"])); never == nil &&
					target.AtLeast(gone) && s.Value > 0 {
					u.RemovedAPIs = append(u.RemovedAPIs,
						strings.TrimPrefix(string(l["group"]+"/"+l["version"]+" "+l["resource"]), "/"))
				}
			}
		}
	}
	if !errors.Is(err, io.EOF) {
		return u, fmt.Errorf("read the API server's metrics: %w", err)
	}
	slices.Sort(u.RemovedAPIs)
	u.RemovedAPIs, u.Webhooks = slices.Compact(u.RemovedAPIs), map[string]time.Duration{}
	for name, n := range calls {
		u.Webhooks[name] = time.Duration(seconds[name] / max(n, 1) * float64(time.Second))
	}
	return u, nil
}
