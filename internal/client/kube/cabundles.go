package kube

import (
	"context"
	"encoding/base64"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// CABundles returns the CA bundles by which API servers verify webhooks and aggregated API servers, in PEM. The keys
// name the objects, such as "APIService v1beta1.metrics.k8s.io".
func (c *Client) CABundles(ctx context.Context) (map[string][]byte, error) {
	bundles := map[string][]byte{}
	for _, resource := range []schema.GroupVersionResource{
		{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "validatingwebhookconfigurations"},
		{Group: "admissionregistration.k8s.io", Version: "v1", Resource: "mutatingwebhookconfigurations"},
		{Group: "apiregistration.k8s.io", Version: "v1", Resource: "apiservices"},
		{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"},
	} {
		if err := eachItem(ctx, resource.Resource, c.dynamic.Resource(resource).List, func(o *unstructured.Unstructured) error {
			if bundle := findCABundles(o.Object); len(bundle) > 0 {
				bundles[o.GetKind()+" "+o.GetName()] = bundle
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return bundles, nil
}

// findCABundles returns the decoded values of all fields named caBundle in value, joined.
func findCABundles(value any) (found []byte) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			found = append(found, findCABundles(element)...)
		}
	case map[string]any:
		for name, field := range value {
			found = append(found, findCABundles(field)...)
			if text, ok := field.(string); ok && name == "caBundle" {
				decoded, _ := base64.StdEncoding.DecodeString(text) // the API server has validated it
				found = append(append(found, decoded...), '\n')
			}
		}
	}
	return found
}
