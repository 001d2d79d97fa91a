package statedir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"

	"github.com/slipway/slipway/internal/base/durable"
)

// Put atomically writes v as JSON to the file NAME.json, unless the file already has that content. name may have
// lower-case letters, digits and hyphens. v must not hold secrets.
func (d *Dir) Put(name string, v any) error {
	if err := d.writable(); err != nil {
		return err
	}
	file, err := d.jsonFile(name)
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("keep %s in the state directory: %w", name, err)
	}
	text = append(text, '\n')
	if old, err := os.ReadFile(file); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := durable.WriteFile(file, text, 0o600); err != nil {
		return fmt.Errorf("keep %s in the state directory: %w", name, err)
	}
	return nil
}

// Get decodes the file NAME.json into v, and reports whether the file exists. A missing file is not an error.
func (d *Dir) Get(name string, v any) (bool, error) {
	file, err := d.jsonFile(name)
	if err != nil {
		return false, err
	}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read %s from the state directory: %w", name, err)
	}
	if err := json.Unmarshal(text, v); err != nil {
		return false, fmt.Errorf("%s is not what Slipway wrote: %w", file, err)
	}
	return true, nil
}

// Delete deletes the file NAME.json that [Dir.Put] wrote. A missing file is not an error.
func (d *Dir) Delete(name string) error {
	if err := d.writable(); err != nil {
		return err
	}
	file, err := d.jsonFile(name)
	if err != nil {
		return err
	}
	if err := durable.Remove(file); err != nil {
		return fmt.Errorf("drop %s from the state directory: %w", name, err)
	}
	return nil
}

func (d *Dir) jsonFile(name string) (string, error) {
	file := name + ".json"
	if !regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`).MatchString(name) || file == markerFile {
		return "", fmt.Errorf("%q cannot name a part of the state", name)
	}
	return d.at(file), nil
}
