package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/client/etcd"
)

// The kinds of file that commands write where the user says. Each also recognises what earlier versions wrote.

func planOutput() safefile.Output {
	return safefile.Output{Name: "saved plan", Is: func(content *io.SectionReader) bool {
		return hasFields(content, "files", "plan")
	}}
}

func clusterFileOutput() safefile.Output {
	block := regexp.MustCompile(`(?m)^\s*cluster\s+"?[\w.-]+"?\s*\{`) // the rest may have mistakes
	return safefile.Output{Name: "cluster file", Is: func(content *io.SectionReader) bool {
		return block.MatchReader(bufio.NewReader(io.LimitReader(content, 1<<20)))
	}}
}

func logOutput() safefile.Output {
	return safefile.Output{Name: "log of Slipway's", Is: func(content *io.SectionReader) bool {
		return hasFields(content, "time", "kind")
	}}
}

func reportOutput() safefile.Output {
	return safefile.Output{Name: "report", Is: func(content *io.SectionReader) bool {
		return bytes.Contains(head(content), []byte("<title>Drill ")) || hasFields(content, "drill", "goals")
	}}
}

func manPageOutput() safefile.Output {
	return safefile.Output{Name: "man page of Slipway's", Is: func(content *io.SectionReader) bool {
		return bytes.Contains(head(content), []byte(`.TH "SLIPWAY`))
	}}
}

// supportBundleOutput replaces nothing: the evidence in an earlier one cannot be collected again.
func supportBundleOutput() safefile.Output {
	return safefile.Output{Name: "support bundle", Is: func(*io.SectionReader) bool { return false }}
}

// snapshotOutput tells a snapshot from the database of a member by the checksum at its end.
func snapshotOutput() safefile.Output {
	const pageHeader, boltMagic = 16, "\xed\xda\x0c\xed"
	return safefile.Output{Name: "snapshot of etcd", Is: func(content *io.SectionReader) bool {
		return content.Size()%etcd.BlockSize == sha256.Size && bytes.HasPrefix(head(content)[pageHeader:], []byte(boltMagic))
	}}
}

func backupOutput() safefile.Output {
	return safefile.Output{Name: "backup", Is: func(content *io.SectionReader) bool {
		return hasManifest(content, "format", "cluster")
	}}
}

func bundleOutput() safefile.Output {
	return safefile.Output{Name: "bundle", MakesFolder: true, Is: func(content *io.SectionReader) bool {
		return hasManifest(content, "arch", "digest")
	}}
}

// checkFileOrFolder is [safefile.Output.Check] for a path that may be empty or name a folder, where the command then
// chooses the name of the file.
func checkFileOrFolder(o safefile.Output, path string) error {
	info, err := os.Stat(path)
	isFolder := strings.HasSuffix(path, "/") || (err == nil && info.IsDir())
	if path == "" || isFolder {
		return nil
	}
	return o.Check(path)
}

// head returns the first bytes of content, without moving its offset.
func head(content *io.SectionReader) []byte {
	first := make([]byte, 1024)
	n, _ := content.ReadAt(first, 0) // what cannot be read is of no kind
	return first[:n]
}

// hasFields reports whether content begins with a JSON object that has all these fields.
func hasFields(content io.Reader, names ...string) bool {
	const largest = 256 << 20
	var object map[string]json.RawMessage
	err := json.NewDecoder(io.LimitReader(content, largest)).Decode(&object)
	return err == nil && !slices.ContainsFunc(names, func(name string) bool { return object[name] == nil })
}

// hasManifest reports whether content is a tar archive that begins with a manifest.json with all these fields.
func hasManifest(content io.Reader, names ...string) bool {
	entries := tar.NewReader(content)
	first, err := entries.Next()
	return err == nil && first.Name == "manifest.json" && hasFields(entries, names...)
}
