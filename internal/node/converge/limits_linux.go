package converge

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/kubeadm/effective"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// keepLimits writes the drop-ins that keep the limits of the unit which a takeover is about to replace with r. It does
// nothing for other resources. The drop-ins are the owner's, so later applies and a hand-over leave them. It is idempotent.
func keepLimits(m machine.Machine, r node.Resource) error {
	service, _ := strings.CutPrefix(string(r.ID()), string(node.KindFile.ID(layout.Units+"/")))
	if service != layout.ContainerdService && service != layout.KubeletService {
		return nil
	}
	files, root := map[string][]byte{}, os.DirFS(m.Path("/"))
	for _, pattern := range effective.UnitPatterns(service) {
		names, err := fs.Glob(root, strings.TrimPrefix(pattern, "/"))
		if err != nil {
			return err
		}
		for _, name := range names {
			if files["/"+name], err = fs.ReadFile(root, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("read the limits of %s: %w", service, err)
			}
		}
	}
	for path, content := range effective.KeptLimits(files, service) {
		if err := durable.MkdirAll(filepath.Dir(m.Path(path)), 0o755); err != nil {
			return err
		}
		if err := durable.WriteFile(m.Path(path), []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}
