// Command sbom prints a CycloneDX software bill of materials for Lictor's programs. It lists the Go modules recorded in each binary, and
// the npm packages of the embedded web UI. The output has no serial number or timestamp, so it depends only on the input.
//
// Usage: sbom VERSION PACKAGE_LOCK BINARY...
package main

import (
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 4 {
		log.Fatal("usage: sbom VERSION PACKAGE_LOCK BINARY...")
	}
	bom, err := describe(os.Args[1], os.Args[2], os.Args[3:])
	if err != nil {
		log.Fatal(err)
	}
	if err := cdx.NewBOMEncoder(os.Stdout, cdx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cdx.SpecVersion1_5); err != nil {
		log.Fatal(err)
	}
}

func describe(version, packageLock string, binaries []string) (*cdx.BOM, error) {
	ui, err := npmPackages(packageLock)
	if err != nil {
		return nil, err
	}
	components := map[string]cdx.Component{}
	var dependencies []cdx.Dependency
	add := func(parent string, children []cdx.Component) {
		var refs []string
		for _, c := range children {
			components[c.BOMRef] = c
			refs = append(refs, c.BOMRef)
		}
		slices.Sort(refs)
		refs = slices.Compact(refs)
		dependencies = append(dependencies, cdx.Dependency{Ref: parent, Dependencies: &refs})
	}

	var programs []cdx.Component
	for _, binary := range binaries {
		program, libraries, err := goProgram(binary, version)
		if err != nil {
			return nil, err
		}
		if program.Name == "lictor" {
			libraries = append(libraries, ui...)
		}
		add(program.BOMRef, libraries)
		programs = append(programs, program)
	}
	release := cdx.Component{BOMRef: "release", Type: cdx.ComponentTypeApplication, Name: "Lictor", Version: version}
	add(release.BOMRef, programs)

	sorted := slices.SortedFunc(maps.Values(components), func(a, b cdx.Component) int { return cmp.Compare(a.BOMRef, b.BOMRef) })
	bom := cdx.NewBOM()
	bom.Metadata = &cdx.Metadata{Component: &release}
	bom.Components = &sorted
	bom.Dependencies = &dependencies
	return bom, nil
}

// goProgram describes a binary, and the standard library and modules that it links.
func goProgram(path, version string) (program cdx.Component, libraries []cdx.Component, err error) {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return program, nil, err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return program, nil, err
	}
	sum := sha256.Sum256(content)
	name := strings.TrimSuffix(filepath.Base(path), ".exe")
	program = cdx.Component{
		BOMRef: name, Type: cdx.ComponentTypeApplication, Name: name, Version: version,
		Hashes: &[]cdx.Hash{{Algorithm: cdx.HashAlgoSHA256, Value: hex.EncodeToString(sum[:])}},
	}
	goVersion, _, _ := strings.Cut(strings.TrimPrefix(info.GoVersion, "go"), " ")
	libraries = append(libraries, library("golang", "stdlib", goVersion))
	for _, module := range info.Deps {
		if module.Path != "lictor" { // lictor-k8s links packages of the main module
			module = cmp.Or(module.Replace, module)
			libraries = append(libraries, library("golang", module.Path, module.Version))
		}
	}
	return program, libraries, nil
}

// npmPackages returns the packages of a package-lock.json, without those that only the build and the tests use.
func npmPackages(path string) ([]cdx.Component, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var lock struct {
		Packages map[string]struct {
			Version string
			Dev     bool
		}
	}
	if err := json.Unmarshal(content, &lock); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var packages []cdx.Component
	for directory, p := range lock.Packages {
		if parts := strings.Split(directory, "node_modules/"); len(parts) > 1 && !p.Dev {
			packages = append(packages, library("npm", parts[len(parts)-1], p.Version))
		}
	}
	return packages, nil
}

var escapePackageURL = strings.NewReplacer("@", "%40", "+", "%2B").Replace

func library(ecosystem, name, version string) cdx.Component {
	url := "pkg:" + ecosystem + "/" + escapePackageURL(name) + "@" + escapePackageURL(version)
	return cdx.Component{BOMRef: url, Type: cdx.ComponentTypeLibrary, Name: name, Version: version, PackageURL: url}
}
