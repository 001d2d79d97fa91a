package desired

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/pki"
)

// installedFiles is what one control plane has for its flags.
type installedFiles struct {
	machine *fleet.Machine
	flagfile.Set
}

// readInstalledFiles reads the files for flags from the connected control planes, including those that leave.
func readInstalledFiles(ctx context.Context, f *fleet.Fleet) ([]installedFiles, error) {
	planes := slices.DeleteFunc(slices.Concat(f.ControlPlanes(), f.Former), func(m *fleet.Machine) bool {
		return m.Host == nil || m.ConnectErr != nil || f.LocalNode != "" && m.Node.Name != f.LocalNode
	})
	all := make([]installedFiles, len(planes))
	return all, fleet.ForEach(planes, func(m *fleet.Machine) error {
		files, err := fleet.ReadFiles(ctx, m, []string{pki.FlagFilesPath})
		if err != nil {
			return err
		}
		set, err := flagfile.Decode(files[pki.FlagFilesPath])
		if err != nil {
			return fleet.UnfitError(m.Node.Name, pki.FlagFilesPath+": "+err.Error(),
				"copy that file from another control plane")
		}
		all[slices.Index(planes, m)] = installedFiles{m, set}
		return nil
	})
}

// readFlagFiles sets in.FlagFiles. The content of a file comes from the operator; or else from f.Certs, which have it in
// a join or a restore; or else from a control plane. It returns an error if none has it.
func readFlagFiles(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	if len(f.ControlPlanes()) == 0 { // a worker that changes only itself
		return nil
	}
	installed, err := readInstalledFiles(ctx, f)
	if err != nil {
		return err
	}
	handed, err := flagfile.Decode(f.Certs.FlagFiles)
	if err != nil {
		return fmt.Errorf("%s, which came with the cluster's keys: %w", pki.FlagFilesPath, err)
	}
	sources := []flagfile.Set{handed}
	for _, i := range installed {
		sources = append(sources, i.Set)
	}
	for _, program := range slices.Sorted(maps.Keys(f.Cluster.Files)) {
		for _, flag := range slices.Sorted(maps.Keys(f.Cluster.Files[program])) {
			file := f.Cluster.Files[program][flag].File
			for i := 0; file.Content == nil && i < len(sources); i++ {
				file = sources[i].Files[program][flag]
			}
			if file.Content == nil {
				return exit.New(exit.Input,
					fmt.Sprintf("--%s of %s has a file, and no control plane that was asked has its content", flag,
						program),
					"name the file's path in the cluster file. A restore reads it from the archive with --identity FILE. "+
						"A joining control plane gets it with a new command from slipway token create --control-plane")
			}
			in.FlagFiles.Add(program, flag, file)
		}
	}
	enabled := f.Cluster.Flags[layout.APIServer]["enable-admission-plugins"]
	if plugin := flagfile.Unconfigured(enabled,
		in.FlagFiles.Files[layout.APIServer][flagfile.Admission].Content); plugin != "" {
		return exit.New(exit.Input, "the admission plugin "+plugin+" is enabled, and has no configuration",
			"name a file with its settings for "+flagfile.Admission+" in the cluster file")
	}
	return chooseEncryption(ctx, f, in, handed, installed)
}

// ReadEncryption returns the EncryptionConfiguration of a connected control plane, which reads all that the cluster has
// written. It returns nil if no control plane has a file of the operator's for it.
func ReadEncryption(ctx context.Context, f *fleet.Fleet) ([]byte, error) {
	installed, err := readInstalledFiles(ctx, f)
	if err != nil {
		return nil, err
	}
	for _, i := range installed {
		if i.Encryption != nil {
			return i.Encryption, nil
		}
	}
	return nil, nil
}
