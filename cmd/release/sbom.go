package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spdx/tools-golang/json"
	"github.com/spdx/tools-golang/spdx/v2/common"
	"github.com/spdx/tools-golang/spdx/v2/v2_3"
)

const partsFile = "slipway.spdx.json"

// unknown is SPDX's word for what a document does not say.
const unknown = "NOASSERTION"

// writeParts lists every program, module and Debian package of the release, as SPDX.
func (m *maker) writeParts(context.Context) error {
	doc := &v2_3.Document{
		SPDXVersion: v2_3.Version, DataLicense: v2_3.DataLicense, SPDXIdentifier: "DOCUMENT",
		DocumentName:      "slipway " + m.name(),
		DocumentNamespace: "https://github.com/slipway/slipway/releases/" + m.name() + "/" + m.build.Commit,
		CreationInfo:      &v2_3.CreationInfo{Creators: []common.Creator{{CreatorType: "Tool", Creator: "slipway-release"}}, Created: m.build.Date},
	}
	files := map[string]common.ElementID{}
	for _, p := range m.parts.programs {
		if files[p.in] == "" {
			files[p.in] = id("file", p.in)
			doc.Packages = append(doc.Packages, &v2_3.Package{PackageName: p.in, PackageSPDXIdentifier: files[p.in], PackageVersion: m.build.Version,
				PackageDownloadLocation: unknown, PackageLicenseConcluded: unknown, PackageLicenseDeclared: unknown})
			relate(doc, "DOCUMENT", common.TypeRelationshipDescribe, files[p.in])
		}
		program := id("program", p.in, p.name)
		doc.Packages = append(doc.Packages, &v2_3.Package{PackageName: p.name, PackageSPDXIdentifier: program, PackageDownloadLocation: unknown,
			PackageLicenseConcluded: unknown, PackageLicenseDeclared: unknown, PrimaryPackagePurpose: "APPLICATION", PackageSourceInfo: "compiled with " + p.golang})
		relate(doc, files[p.in], common.TypeRelationshipContains, program)
		for _, module := range p.modules {
			relate(doc, program, common.TypeRelationshipContains, id("go", module.path, module.version))
		}
	}
	for _, module := range m.parts.modules() {
		doc.Packages = append(doc.Packages, &v2_3.Package{PackageName: module.path, PackageVersion: module.version,
			PackageSPDXIdentifier: id("go", module.path, module.version), PackageDownloadLocation: unknown,
			PackageLicenseConcluded: unknown, PackageLicenseDeclared: strings.Join(m.licenses.ids[module.String()], " AND "),
			PackageExternalReferences: locator("pkg:golang/" + module.String())})
	}
	listed := map[debianPackage]bool{}
	for _, file := range slices.Sorted(maps.Keys(m.parts.debian)) {
		for _, p := range m.parts.debian[file] {
			element := id("deb", p.name, p.version, p.arch)
			relate(doc, files[file], common.TypeRelationshipContains, element)
			if listed[p] {
				continue
			}
			listed[p] = true
			purl := fmt.Sprintf("pkg:deb/debian/%s@%s?arch=%s&distro=debian-12", p.name, strings.ReplaceAll(p.version, "+", "%2B"), p.arch)
			doc.Packages = append(doc.Packages, &v2_3.Package{PackageName: p.name, PackageVersion: p.version,
				PackageSPDXIdentifier: element, PackageDownloadLocation: unknown, PackageLicenseConcluded: unknown, PackageLicenseDeclared: unknown,
				PackageExternalReferences: locator(purl)})
		}
	}
	var out bytes.Buffer
	if err := json.Write(doc, &out, json.Indent(" "), json.EscapeHTML(false)); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(m.dir, partsFile), out.Bytes(), 0o644)
}

func relate(doc *v2_3.Document, a common.ElementID, how string, b common.ElementID) {
	doc.Relationships = append(doc.Relationships, &v2_3.Relationship{
		RefA: common.DocElementID{ElementRefID: a}, RefB: common.DocElementID{ElementRefID: b}, Relationship: how})
}

func locator(purl string) []*v2_3.PackageExternalReference {
	return []*v2_3.PackageExternalReference{{Category: "PACKAGE-MANAGER", RefType: "purl", Locator: purl}}
}

var notInID = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// id is an SPDX identifier: letters, digits, dots and hyphens.
func id(words ...string) common.ElementID {
	return common.ElementID(notInID.ReplaceAllString(fmt.Sprint(strings.Join(words, "-")), "-"))
}
