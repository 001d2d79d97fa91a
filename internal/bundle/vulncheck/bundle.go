package vulncheck

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
)

// ReadBundle reads every Go program in the bundle at file: its binaries, and the executables in all layers of its
// images. A damaged bundle is an error, and so is a Go program that [ReadProgram] would refuse.
func ReadBundle(ctx context.Context, file string) ([]Program, error) {
	b, err := bundle.OpenUntrusted(file)
	if err != nil {
		return nil, err
	}
	defer b.Close()
	if err := b.Verify(ctx, event.Discard); err != nil {
		return nil, err
	}
	var programs []Program
	seen := map[string]bool{} // digests: binaries share blobs, and images share layers
	for _, binary := range b.Manifest().Binaries {
		if binary.Image != "" || seen[binary.Blob.Digest] {
			continue
		}
		seen[binary.Blob.Digest] = true
		var executable bytes.Buffer
		if err := b.Extract(binary, &executable); err != nil {
			return nil, err
		}
		p, err := parseProgram(binary.Name, executable.Bytes())
		if err != nil {
			return nil, fmt.Errorf("bundle %s: %s: %w", file, binary.Name, err)
		}
		programs = append(programs, p)
	}
	for _, image := range b.Manifest().Images {
		for _, layer := range image.Blobs[1:] {
			if seen[layer.Digest] {
				continue
			}
			seen[layer.Digest] = true
			found, err := readLayer(b, layer)
			if err != nil {
				return nil, fmt.Errorf("bundle %s: image %s: %w", file, image.Name, err)
			}
			programs = append(programs, found...)
		}
	}
	if len(programs) == 0 {
		return nil, fmt.Errorf("bundle %s holds no Go program", file)
	}
	for i := range programs {
		programs[i].restoreMains(b.Manifest().Versions)
	}
	return programs, nil
}

func readLayer(b *bundle.Bundle, layer node.Blob) ([]Program, error) {
	stored, err := b.Blob(layer.Digest)
	if err != nil {
		return nil, err
	}
	r, err := bundle.Decompress(stored)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return readArchive(r)
}

// readArchive reads the Go programs in a tar archive, whatever their names and modes are.
func readArchive(r io.Reader) (programs []Program, err error) {
	for files := tar.NewReader(r); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return programs, nil
		}
		if err != nil {
			return nil, err
		}
		if header.Typeflag != tar.TypeReg || header.Size < int64(len(elf.ELFMAG)) {
			continue
		}
		file := bufio.NewReader(files)
		magic, err := file.Peek(len(elf.ELFMAG))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", header.Name, err)
		}
		if string(magic) != elf.ELFMAG {
			continue
		}
		executable, err := io.ReadAll(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", header.Name, err)
		}
		if !isGo(executable) {
			continue
		}
		p, err := parseProgram(path.Base(header.Name), executable)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", header.Name, err)
		}
		programs = append(programs, p)
	}
}

// isGo looks for either of two marks of Go's linker, so that a damaged Go program does not pass for a C program.
func isGo(executable []byte) bool {
	_, err := pclntab(executable)
	return err == nil || bytes.Contains(executable, []byte("\xff Go buildinf:"))
}
