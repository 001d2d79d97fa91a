package resource

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
)

// wasMade reports whether f is a file that is made once, and has been there.
func (p *Pass) wasMade(f *node.File) bool {
	e := p.Inventory.Entry(node.KindFile.ID(f.Path))
	return f.Once != "" && e != nil && e.Made
}

// makeOnce creates a file with [node.File.Once], unless it existed before or the data belongs to another member. It
// records the file in the inventory before any later resource can use it.
func (f file) makeOnce(p *Pass) error {
	if !p.Exists(f.Path) {
		if err := p.checkMayCreate(f.File); err != nil {
			return err
		}
	}
	if err := durable.MkdirAll(filepath.Dir(p.Path(f.Path)), 0o700); err != nil {
		return err
	}
	if err := f.write(p); err != nil {
		return err
	}
	p.Inventory.MarkMade(p.Machine, node.Resource{File: f.File})
	return inventory.Write(p.Machine, p.Inventory)
}

// checkMayCreate returns nil if the marker f may be created. Data without any marker, such as kubeadm's, counts as
// this machine's.
func (p *Pass) checkMayCreate(f *node.File) error {
	marks, err := etcddata.Markers(p.Machine, layout.EtcdMember)
	switch there := etcddata.HasLog(p.Machine); {
	case err != nil:
		return err
	case there && len(marks) > 0:
		return fmt.Errorf("the data in %s belongs to another etcd member, or to a restore that was not finished",
			layout.EtcdMember)
	case !there && p.wasMade(f):
		return errors.New(f.Once)
	}
	return nil
}
