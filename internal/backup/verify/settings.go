package verify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// trySettings is [Rehearser.Settings] with programs that are unpacked.
func (r *run) trySettings(ctx context.Context, in *components.Input, old kube.StorageFormats) (obstacles []string, err error) {
	settings, err := in.Rehearsal()
	if err != nil {
		return nil, err
	}
	r.cluster = in.Cluster
	err = r.withEmptyServer(ctx, settings, func(server Server, client *kube.Client) (err error) {
		if obstacles, err = client.ResourcesUnreadableBy(ctx, old); err != nil {
			return err
		}
		return r.tryControllers(ctx, settings, server)
	})
	if ended, ok := errors.AsType[*endedError](err); ok {
		if names := suspects(in.Cluster, ended.program, ended.said); len(names) > 0 {
			err = fmt.Errorf("%w. Look at %s", err, sanitize.JoinWithAnd(names))
		}
	}
	return obstacles, err
}

// withEmptyServer runs etcd and an API server without data until use returns.
func (r *run) withEmptyServer(ctx context.Context, settings *components.Rehearsal, use func(Server, *kube.Client) error) error {
	for name, content := range settings.Files {
		if err := os.WriteFile(r.dir.Path(name), content, 0o600); err != nil {
			return noPlace(err)
		}
	}
	return r.withEtcd(ctx, "empty", settings.Flags["etcd"], func(*etcd.Client) error {
		flags := append(slices.Clip(settings.Flags[layout.APIServer]), "--audit-log-path="+r.dir.Path("audit.log"))
		return r.withAPIServer(ctx, flags, nil, func(server Server, store kube.Store) error { return use(server, store.Client) })
	})
}

// tryControllers starts the controller manager and the scheduler, and ends them when they have made all their parts.
func (r *run) tryControllers(ctx context.Context, settings *components.Rehearsal, server Server) error {
	err := clientcmd.WriteToFile(clientapi.Config{
		Clusters:       map[string]*clientapi.Cluster{"copy": {Server: server.url(), CertificateAuthorityData: server.CA}},
		AuthInfos:      map[string]*clientapi.AuthInfo{"copy": {Token: server.Token}},
		Contexts:       map[string]*clientapi.Context{"copy": {Cluster: "copy", AuthInfo: "copy"}},
		CurrentContext: "copy",
	}, r.dir.Path(components.RehearsalKubeconfig))
	if err != nil {
		return noPlace(err)
	}
	// Both serve before they have checked all their settings.
	return wait.All(ctx,
		func(ctx context.Context) error {
			return r.tryController(ctx, layout.Scheduler, settings.Flags[layout.Scheduler], server, "ok")
		},
		func(ctx context.Context) error {
			return r.tryController(ctx, layout.ControllerManager, slices.Concat(settings.Flags[layout.ControllerManager], []string{
				"--service-account-private-key-file=" + r.dir.Path("sa.key"),
				"--flex-volume-plugin-dir=" + r.dir.Path("plugins"), // it would create the default, and run what it finds there
			}), server, "-controller ok")
		})
}

// tryController runs a program until it leads, and the list of its health checks has the text awaited.
func (r *run) tryController(ctx context.Context, name string, flags []string, server Server, awaited string) error {
	port, err := freePort()
	if err != nil {
		return err
	}
	store, err := Server{Port: port, CA: server.CA}.Connect(nil)
	if err != nil {
		return err
	}
	api, err := server.Connect(nil)
	if err != nil {
		return err
	}
	p, err := r.start(ctx, name, "kube", nil, slices.Concat([]string{name}, overridden(flags,
		"--bind-address=127.0.0.1", "--secure-port="+strconv.Itoa(port), "--authorization-always-allow-paths=/healthz",
		"--tls-cert-file="+r.dir.Path("apiserver.crt"), "--tls-private-key-file="+r.dir.Path("apiserver.key")))...)
	if err != nil {
		return err
	}
	defer p.stop()
	return r.await(ctx, p, name+" has started", func(ctx context.Context) error {
		if _, err := api.Client.Typed.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{}); err != nil {
			return err
		}
		checks, err := store.Client.Typed.Discovery().RESTClient().Get().AbsPath("/healthz").Param("verbose", "").DoRaw(ctx)
		if err == nil && !bytes.Contains(checks, []byte(awaited)) {
			return errors.New("not all of its parts are made yet")
		}
		return err
	})
}

// overridden returns flags, with those of fixed in the place of any that have their names.
func overridden(flags []string, fixed ...string) []string {
	isFixed := func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return slices.ContainsFunc(fixed, func(other string) bool { return strings.HasPrefix(other, name+"=") })
	}
	return append(slices.DeleteFunc(slices.Clone(flags), isFixed), fixed...)
}

// suspects returns the operator's settings of a program that its last words name, or else all of them.
func suspects(c *config.Cluster, program, said string) []string {
	var all, byName, byValue []string
	places := c.Locator()
	add := func(attribute, flag, value string) {
		name := "--" + flag
		if place := places.Place(fmt.Sprintf("component %s.%s[%s]", program, attribute, flag)); place != "" {
			name += " (" + place + ")"
		}
		all = append(all, name)
		if mentions(said, strings.ReplaceAll(flag, "-", "[- ]?")) {
			byName = append(byName, name)
		}
		if slices.ContainsFunc(words.FindAllString(value, -1), func(word string) bool { return mentions(said, word) }) {
			byValue = append(byValue, name)
		}
	}
	for flag, value := range c.Flags[program] {
		add("flags", flag, value)
	}
	for flag := range c.Files[program] {
		add("files", flag, "")
	}
	for _, names := range [][]string{byName, byValue, all} {
		if len(names) > 0 {
			return slices.Sorted(slices.Values(names))
		}
	}
	return nil
}

// words matches the parts of a value that are unlikely to be in a message by chance.
var words = regexp.MustCompile(`[\w-]{6,}`)

func mentions(said, pattern string) bool {
	found, err := regexp.MatchString(`(?i)\b`+pattern+`\b`, said)
	return found && err == nil
}
