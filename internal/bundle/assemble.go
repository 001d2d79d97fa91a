package bundle

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle/compile"
	"github.com/slipway/slipway/internal/node"
)

// zstdType is the media type of a compressed executable.
const zstdType = "application/zstd"

// assemble compresses binaries and layers and makes the manifest of them.
func (b *builder) assemble(ctx context.Context) (Manifest, blobSet, error) {
	versions, err := b.versions()
	if err != nil {
		return Manifest{}, nil, err
	}
	done, err := b.packAll()
	if err != nil {
		return Manifest{}, nil, err
	}
	m := Manifest{Format: FormatVersion, Kubernetes: b.Kubernetes, Arch: b.arch(), Versions: versions, Needs: formatSince}
	blobs := blobSet{}
	if m.Modules, err = b.recordModules(blobs); err != nil {
		return Manifest{}, nil, err
	}
	if m.CRDs, err = b.recordCRDs(ctx, blobs); err != nil {
		return Manifest{}, nil, err
	}
	program, err := buildinfo.ReadFile(b.parts[b.recipe.parts[0].Name].Path)
	if err != nil {
		return Manifest{}, nil, err
	}
	m.Go = program.GoVersion
	for _, r := range b.images {
		var layers []packed
		for _, l := range r.layers {
			layers = append(layers, done[l.key()])
		}
		image, err := r.assemble(versions[r.version], b.arch(), layers, blobs)
		if err != nil {
			return Manifest{}, nil, fmt.Errorf("image %s: %w", r.name, err)
		}
		image.Source = b.imageSource(r)
		m.Images = append(m.Images, image)
	}
	for _, r := range b.binaries {
		binary := Binary{Name: r.name, Roles: r.roles}
		if r.image == "" {
			p := done[r.key()]
			blobs.addPacked(p)
			binary.Size, binary.SHA256 = p.RawSize, p.Raw.Encoded()
			binary.Blob = node.Blob{Digest: p.Digest.String(), Size: p.Size, MediaType: zstdType}
		} else if err := b.find(&binary, r, m.Images); err != nil {
			return Manifest{}, nil, fmt.Errorf("binary %s: %w", r.name, err)
		}
		m.Binaries = append(m.Binaries, binary)
	}
	return m, blobs, nil
}

// find fills in where among images the executable is.
func (b *builder) find(binary *Binary, r binaryRecipe, images []Image) error {
	hash, count := digest.SHA256.Digester(), counter(0)
	if err := b.writeExecutable(r.part)(io.MultiWriter(hash.Hash(), &count)); err != nil {
		return err
	}
	i := slices.IndexFunc(images, func(i Image) bool { return i.Name == r.image })
	if i < 0 {
		return fmt.Errorf("the bundle has no image %s", r.image)
	}
	binary.Size, binary.SHA256 = int64(count), hash.Digest().Encoded()
	binary.Image, binary.Path = images[i].Ref, path.Join("/", binDir, b.parts[r.part].Output)
	return nil
}

// packing is one thing to compress; what several images share is compressed once.
type packing struct {
	what  string // for messages
	write func(io.Writer) error
	done  packed
}

func (r binaryRecipe) key() string { return "part " + r.part }
func (l layer) key() string        { return fmt.Sprintf("layer %v", l) }

// startPacking starts to compress, in the background, each executable and layer whose contents are ready. It leaves
// those that it has started before. The caller must wait for b.packers.
func (b *builder) startPacking(ready func(layer) bool) {
	made := builder{parts: maps.Clone(b.parts), roots: maps.Clone(b.roots)} // the build adds to them meanwhile
	start := func(key string, p *packing) {
		if b.packings[key] != nil {
			return
		}
		b.packings[key] = p
		b.packers.Go(func() (err error) {
			defer exit.OnPanic()
			if p.done, err = pack(filepath.Join(b.Cache, "packed"), p.write); err != nil {
				return fmt.Errorf("pack %s: %w", p.what, err)
			}
			return nil
		})
	}
	for _, r := range b.binaries {
		if r.image == "" && ready(layer{parts: []string{r.part}}) {
			start(r.key(), &packing{what: "binary " + r.name, write: made.writeExecutable(r.part)})
		}
	}
	for _, r := range b.images {
		for i, l := range r.layers {
			if ready(l) {
				start(l.key(), &packing{what: layerName(r.name, i), write: made.writeLayer(l)})
			}
		}
	}
}

// compiled reports whether l holds only parts that have been compiled, and no Debian packages.
func (b *builder) compiled(l layer) bool {
	missing := func(name string) bool { return b.parts[name].Path == "" }
	return l.debian == "" && !slices.ContainsFunc(l.parts, missing)
}

// packAll compresses the remaining executables and layers, and returns all of them by key.
func (b *builder) packAll() (map[string]packed, error) {
	b.start("blobs")
	b.startPacking(func(layer) bool { return true })
	if err := b.packers.Wait(); err != nil {
		return nil, err
	}
	done := map[string]packed{}
	for key, p := range b.packings {
		done[key] = p.done
	}
	b.sink.Emit(event.Event{Kind: event.Done, Subject: "blobs", Message: fmt.Sprintf("%d compressed", len(done))})
	return done, nil
}

// layerName is what messages call a layer; layers are counted from 1.
func layerName(image string, i int) string { return fmt.Sprintf("image %s layer %d", image, i+1) }

func (b *builder) writeExecutable(part string) func(io.Writer) error {
	return func(w io.Writer) error {
		made, ok := b.parts[part]
		if !ok {
			return fmt.Errorf("the distribution has no part %s", part)
		}
		f, err := os.Open(made.Path)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = io.Copy(w, f)
		return err
	}
}

func (b *builder) writeLayer(l layer) func(io.Writer) error {
	return func(w io.Writer) error {
		var root *os.File
		if l.debian != "" {
			var err error
			if root, err = os.Open(b.roots[l.debian].Path); err != nil {
				return err
			}
			defer root.Close()
		}
		t, err := l.tree(b.parts, root)
		if err != nil {
			return err
		}
		return t.writeTo(w)
	}
}

// crdSource says where the CustomResourceDefinitions of a bundle come from. The zero value means that it has none.
type crdSource struct {
	part  string // its modfile chooses the version of the module
	pkg   string // any package of the module
	files string // pattern of YAML files in the module
}

// recordCRDs adds the recipe's CustomResourceDefinitions to blobs as one YAML stream, and returns their blob.
func (b *builder) recordCRDs(ctx context.Context, blobs blobSet) (node.Blob, error) {
	if b.crds.part == "" {
		return node.Blob{}, nil
	}
	found, err := compile.Compiler{Distro: b.Distro, Arch: b.arch()}.FindPackage(ctx, b.parts[b.crds.part].Part, b.crds.pkg)
	if err != nil {
		return node.Blob{}, err
	}
	module := os.DirFS(found.Module.Dir)
	names, err := fs.Glob(module, b.crds.files)
	if err != nil {
		return node.Blob{}, err
	}
	if len(names) == 0 {
		return node.Blob{}, fmt.Errorf("%s has no CRDs at %s: find them in this version, and correct internal/bundle/recipe.go", found.Module.Dir, b.crds.files)
	}
	var stream []byte
	for _, name := range names {
		text, err := fs.ReadFile(module, name)
		if err != nil {
			return node.Blob{}, fmt.Errorf("read CRDs in %s: %w", found.Module.Dir, err)
		}
		stream = fmt.Appendf(stream, "---\n%s\n", text)
	}
	blobs.addBytes(stream)
	return node.Blob{Digest: digest.FromBytes(stream).String(), Size: int64(len(stream)), MediaType: "application/yaml"}, nil
}

// CRDs returns MetalLB's CustomResourceDefinitions as a YAML stream. [Open] has checked their size and digest.
func (b *Bundle) CRDs() string { return b.crds }

// registry is the host in the references of bundled images. It does not exist: these images are never pulled.
const registry = node.OwnRegistry

var notInTag = regexp.MustCompile(`[^A-Za-z0-9_.-]`)

// ImageRef returns the reference of a bundled image, such as slipway.local/etcd:v3.6.14. It replaces characters of
// version that a tag does not allow.
func ImageRef(name, version string) string {
	return registry + "/" + name + ":v" + notInTag.ReplaceAllString(strings.TrimPrefix(version, "v"), "-")
}

// assemble makes r's image of its packed layers. The small blobs, config and manifest, are added to blobs.
func (r imageRecipe) assemble(version, arch string, layers []packed, blobs blobSet) (Image, error) {
	config := v1.Image{
		Platform: v1.Platform{Architecture: arch, OS: "linux"},
		Config: v1.ImageConfig{
			Entrypoint: r.entrypoint,
			Env:        []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
			WorkingDir: "/",
		},
		RootFS: v1.RootFS{Type: "layers"},
	}
	for _, l := range r.layers {
		if l.command != nil {
			config.Config.Cmd = l.command
		}
		config.Config.User = cmp.Or(l.user, config.Config.User)
	}
	manifest := v1.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageManifest}
	for _, l := range layers {
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, l.Raw)
		manifest.Layers = append(manifest.Layers,
			v1.Descriptor{MediaType: v1.MediaTypeImageLayerZstd, Digest: l.Digest, Size: l.Size})
		blobs.addPacked(l)
	}
	configBytes, err := json.Marshal(config)
	if err != nil {
		return Image{}, err
	}
	manifest.Config = v1.Descriptor{MediaType: v1.MediaTypeImageConfig, Digest: digest.FromBytes(configBytes), Size: int64(len(configBytes))}
	manifestBytes, err := json.Marshal(manifest)
	if err != nil {
		return Image{}, err
	}
	blobs.addBytes(configBytes)
	blobs.addBytes(manifestBytes)
	image := Image{Name: r.name, Ref: ImageRef(r.name, version), Roles: r.roles,
		Manifest: node.Blob{Digest: digest.FromBytes(manifestBytes).String(), Size: int64(len(manifestBytes)), MediaType: v1.MediaTypeImageManifest},
		Blobs:    []node.Blob{blobOf(manifest.Config)},
	}
	for _, l := range manifest.Layers {
		image.Blobs = append(image.Blobs, blobOf(l))
	}
	return image, nil
}

func blobOf(d v1.Descriptor) node.Blob {
	return node.Blob{Digest: d.Digest.String(), Size: d.Size, MediaType: d.MediaType}
}

// slim reports whether a file of a Debian package is left out of images: documentation, installation tools, and what
// the container runtime provides.
func slim(name string) bool {
	if ok, _ := path.Match("usr/share/doc/*/copyright", name); ok {
		return false // licences ask to travel along
	}
	for ; name != "."; name = path.Dir(name) {
		for _, pattern := range []string{
			"dev", "proc", "sys", "boot", "home", "media", "mnt", "opt", "root", "srv",
			"etc/apt", "etc/hostname", "etc/hosts", "etc/resolv.conf", "etc/machine-id", "etc/fstab",
			"etc/alternatives", "etc/cron.*", "etc/default", "etc/dpkg", "etc/init.d", "etc/logrotate.d",
			"etc/pam.d", "etc/rc?.d", "etc/rsyslog.d", "etc/security", "etc/systemd",
			"lib/systemd", "lib/udev", "usr/lib/systemd", "usr/lib/udev", "usr/lib/dpkg", "usr/lib/usrmerge",
			"usr/games", "usr/include", "usr/local", "usr/src", "usr/share",
			"var/backups", "var/cache", "var/lib/apt", "var/lib/dpkg", "var/lib/pam", "var/local", "var/log",
			"var/mail", "var/opt", "var/spool",
			// Perl runs maintainer scripts (its library stays: keepalived is linked to it); gconv converts
			// character sets. Together 60 MB.
			"usr/bin/perl*", "usr/lib/*/perl", "usr/lib/*/perl5", "usr/lib/*/perl-base",
			"usr/lib/*/gconv",
			// These install packages and manage accounts.
			"usr/bin/dpkg*", "usr/bin/deb*", "usr/bin/update-alternatives", "sbin/start-stop-daemon",
			"usr/sbin/user*", "usr/sbin/group*", "usr/sbin/grp*", "usr/sbin/pw*", "usr/sbin/newusers", "usr/sbin/vi??", "usr/sbin/cp??", "usr/sbin/faillock",
			"usr/*bin/*passwd", "usr/bin/chage", "usr/bin/chfn", "usr/bin/chsh", "usr/bin/expiry", "sbin/*_helper", "sbin/unix_*", "usr/sbin/pam_*",
			"lib/*/security", "lib/*/libpam*", "lib/*/libaudit*", "lib/*/libsepol*", "usr/lib/*/libsemanage*",
			// Of iproute2, ip and ss are enough.
			"sbin/dcb", "sbin/devlink", "sbin/tipc", "sbin/vdpa", "sbin/tc", "usr/lib/*/tc", "usr/bin/rdma", "usr/sbin/arpd", "usr/sbin/genl",
			// No program that is left loads these.
			"usr/lib/*/sasl2", "usr/lib/*/libdb-*", "usr/lib/*/libgdbm*", "lib/*/libmvec*", "usr/lib/*/libsnmp.*", "usr/lib/*/liblua*-c++*", "usr/lib/*/libopentracing_mock*",
		} {
			if ok, _ := path.Match(pattern, name); ok {
				return true
			}
		}
	}
	return false
}
