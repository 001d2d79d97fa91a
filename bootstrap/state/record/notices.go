package record

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/statedir"
)

// NoticesKey is where the ConfigMap layout.NoticesConfigMap holds the stop notices.
const NoticesKey = "notices.json"

// Notices returns the stop notices in a stored record. It checks no MAC, since each notice has one.
func Notices(text []byte) ([]statedir.Notice, error) {
	var stored struct {
		Record struct {
			State struct {
				Notices []statedir.Notice `json:"notices"`
			} `json:"state"`
		} `json:"record"`
	}
	err := json.Unmarshal(text, &stored)
	return stored.Record.State.Notices, err
}

// PublishedNotices returns the stop notices in the ConfigMap layout.NoticesConfigMap.
func PublishedNotices(published *corev1.ConfigMap) (notices []statedir.Notice, err error) {
	if err := json.Unmarshal([]byte(published.Data[NoticesKey]), &notices); err != nil {
		return nil, fmt.Errorf("ConfigMap kube-system/%s: %w", layout.NoticesConfigMap, err)
	}
	return notices, nil
}

func publishNotices(ctx context.Context, configMaps typedcorev1.ConfigMapInterface, all []statedir.Notice) error {
	notices := slices.DeleteFunc(slices.Clone(all), statedir.Notice.IsWithheld)
	if len(notices) == 0 {
		return nil
	}
	text, err := json.Marshal(notices)
	if err != nil {
		return err
	}
	return putConfigMap(ctx, configMaps, layout.NoticesConfigMap, NoticesKey, text)
}
