package declaration

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/pki"
)

// extensionKey is the key of the newest [pki.Extension] in the declaration's ConfigMap.
const extensionKey = "ca-extension.json"

// ReadExtension returns the extension of the CAs that cm holds. Its serial is 0 if there is none, and if slipway apply
// manages the cluster: the keys may then have changed since.
func ReadExtension(cm *corev1.ConfigMap) (e pki.Extension, err error) {
	text, found := cm.Data[extensionKey]
	if _, applied := cm.Annotations[FileAnnotation]; applied || !found {
		return e, nil
	}
	if err := json.Unmarshal([]byte(text), &e); err != nil {
		return e, fmt.Errorf("%s: %s: %w", place, extensionKey, err)
	}
	return e, nil
}

// FollowExtension gives certs the CA certificates that cm holds, if they are newer. It saves nothing. Commands on a
// machine call it, so that they never hand out or install a CA certificate that was extended since.
func FollowExtension(cm *corev1.ConfigMap, certs *pki.Set) error {
	e, err := ReadExtension(cm)
	if err != nil || e.Serial == 0 || certs == nil {
		return err
	}
	if _, err := certs.AdoptExtension(e); err != nil {
		return fmt.Errorf("%s: %s: %w", place, extensionKey, err)
	}
	return nil
}

// PublishExtension writes e into the declaration's ConfigMap, unless that has the same or a higher serial.
func PublishExtension(ctx context.Context, client kubernetes.Interface, e pki.Extension) error {
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return editConfigMap(ctx, client, func(cm *corev1.ConfigMap) error {
		published, err := ReadExtension(cm)
		if err == nil && published.Serial < e.Serial {
			cm.Data[extensionKey] = string(text)
		}
		return err
	})
}
