package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// ConversionWebhooks returns the webhooks that convert custom resources between versions. Each has the name of its
// CustomResourceDefinition. A definition with one version needs no conversion, and is left out.
func (c *Client) ConversionWebhooks(ctx context.Context) (out []Webhook, _ error) {
	type definition struct {
		Metadata struct{ Name string }
		Spec     struct {
			Versions   []struct{}
			Conversion struct {
				Webhook *struct {
					ClientConfig admissionv1.WebhookClientConfig
				}
			}
		}
	}
	definitions, err := listPages[definition](ctx, c, "apis/apiextensions.k8s.io/v1/customresourcedefinitions")
	for _, d := range definitions {
		if w := d.Spec.Conversion.Webhook; w != nil && len(d.Spec.Versions) > 1 {
			out = append(out, Webhook{Name: d.Metadata.Name, Object: "crd " + d.Metadata.Name, Client: w.ClientConfig})
		}
	}
	return out, err
}

// AggregatedAPIs returns the APIServices whose requests the API servers pass on to another server.
func (c *Client) AggregatedAPIs(ctx context.Context) ([]APIService, error) {
	all, err := listPages[APIService](ctx, c, "apis/apiregistration.k8s.io/v1/apiservices")
	return slices.DeleteFunc(all, func(a APIService) bool { return a.Spec.Service.Name == "" }), err
}

// CheckFrontProxy returns an error if the server behind a does not accept the identity that the API server passes on.
// It returns [ErrUntested] if that server fails in another way. It reads only the start of the answer.
func (c *Client) CheckFrontProxy(ctx context.Context, a APIService) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := c.getProxied(ctx, c.Typed.CoreV1().RESTClient().Get().AbsPath("apis", a.Spec.Group, a.Spec.Version).URL())
	if err != nil && !apierrors.IsUnauthorized(err) {
		return fmt.Errorf("%w: %w", ErrUntested, err)
	}
	return err
}

// listPages reads the list at path in small pages, since its items can be large. It keeps only the fields that T has.
// After an error, it returns the items that it has so far.
func listPages[T any](ctx context.Context, c *Client, path string) (all []T, _ error) {
	for next := ""; ; {
		var page struct {
			Metadata struct{ Continue string }
			Items    []T
		}
		text, err := c.Typed.Discovery().RESTClient().Get().AbsPath(path).Param("limit", "50").Param("continue", next).DoRaw(ctx)
		if err == nil {
			err = json.Unmarshal(text, &page)
		}
		if err != nil {
			return all, fmt.Errorf("list %s: %w", path, err)
		}
		if all, next = append(all, page.Items...), page.Metadata.Continue; next == "" {
			return all, nil
		}
	}
}
