package flagfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
)

// PodSecurityPlugin is the name of the admission plugin that the pod_security block configures.
const PodSecurityPlugin = "PodSecurity"

// ParseAdmission parses an AdmissionConfiguration.
func ParseAdmission(content []byte) (*apiserverv1.AdmissionConfiguration, error) {
	c := new(apiserverv1.AdmissionConfiguration)
	return c, DecodeStrict(content, c)
}

// Configures reports whether content is an AdmissionConfiguration with settings for the plugin.
func Configures(content []byte, plugin string) bool {
	c, err := ParseAdmission(content)
	return err == nil && slices.ContainsFunc(c.Plugins,
		func(p apiserverv1.AdmissionPluginConfiguration) bool { return p.Name == plugin })
}

// Unconfigured returns a plugin of the comma-separated list enabled that keeps an API server from starting, because the
// AdmissionConfiguration content has no settings for it. It returns "" if there is none. content may be nil.
func Unconfigured(enabled string, content []byte) string {
	for plugin := range strings.SplitSeq(enabled, ",") {
		plugin = strings.TrimSpace(plugin)
		if (plugin == "EventRateLimit" || plugin == "ImagePolicyWebhook") && !Configures(content, plugin) {
			return plugin
		}
	}
	return ""
}

func checkAdmission(content []byte) error {
	c, err := ParseAdmission(content)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for i, p := range c.Plugins {
		switch {
		case p.Name == "" || seen[p.Name]:
			err = errors.New("its name is missing, or an earlier plugin has it")
		case p.Configuration == nil || p.Path != "":
			err = errors.New("it needs configuration or path")
		case p.Name == "EventRateLimit":
			err = checkEventRateLimit(p.Configuration.Raw)
		case p.Name == PodSecurityPlugin:
			err = checkPodSecurity(p.Configuration.Raw)
		}
		if seen[p.Name] = true; err != nil {
			return fmt.Errorf("plugins[%d]: %w", i, err)
		}
	}
	return nil
}

// checkEventRateLimit follows https://kubernetes.io/docs/reference/config-api/apiserver-eventratelimit.v1alpha1/.
func checkEventRateLimit(content []byte) error {
	var c struct {
		APIVersion, Kind string
		Limits           []struct {
			Type                  string
			QPS, Burst, CacheSize int32
		}
	}
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	if c.APIVersion != "eventratelimit.admission.k8s.io/v1alpha1" || c.Kind != "Configuration" || len(c.Limits) == 0 {
		return errors.New("expected apiVersion: eventratelimit.admission.k8s.io/v1alpha1, kind: Configuration, and limits")
	}
	for i, l := range c.Limits {
		if !slices.Contains([]string{"Server", "Namespace", "User", "SourceAndObject"}, l.Type) || l.QPS <= 0 ||
			l.Burst <= 0 || l.CacheSize < 0 {
			return fmt.Errorf("limits[%d] needs the type Server, Namespace, User or SourceAndObject, and qps and burst above 0", i)
		}
	}
	return nil
}

// checkPodSecurity follows https://kubernetes.io/docs/tasks/configure-pod-container/enforce-standards-admission-controller/.
func checkPodSecurity(content []byte) error {
	var c struct {
		APIVersion, Kind string
		Defaults         map[string]string
		Exemptions       struct{ Usernames, Namespaces, RuntimeClasses []string }
	}
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	if !strings.HasPrefix(c.APIVersion, "pod-security.admission.config.k8s.io/") ||
		c.Kind != "PodSecurityConfiguration" {
		return errors.New("expected apiVersion: pod-security.admission.config.k8s.io/v1, and kind: PodSecurityConfiguration")
	}
	for _, mode := range []string{"enforce", "warn", "audit"} {
		if !slices.Contains([]string{"", "privileged", "baseline", "restricted"}, c.Defaults[mode]) {
			return fmt.Errorf("defaults.%s must be privileged, baseline or restricted", mode)
		}
	}
	return nil
}
