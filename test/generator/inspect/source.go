package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// apiPackage is a Go package that has a generated.proto.
type apiPackage struct{ importPath, dir string }

var apiModules = []string{"k8s.io/api", "k8s.io/apimachinery", "k8s.io/apiextensions-apiserver", "k8s.io/kube-aggregator"}

func goList(args ...string) string {
	command := exec.Command("go", append([]string{"list"}, args...)...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	check(err)
	return strings.TrimSpace(string(out))
}

func apiPackages() []apiPackage {
	var packages []apiPackage
	for _, module := range apiModules {
		root := goList("-m", "-f", "{{.Dir}}", module)
		check(filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			dir, file := filepath.Split(strings.TrimPrefix(path, root))
			if file == "generated.proto" && !strings.Contains(dir, "/testapi") {
				packages = append(packages, apiPackage{filepath.Join(module, dir), filepath.Dir(path)})
			}
			return err
		}))
	}
	return packages
}

// messageName returns the protobuf name of a Go type.
func messageName(importPath, typeName string) string {
	return strings.NewReplacer("/", ".", "-", "_").Replace(importPath) + "." + typeName
}

// declaration is a type as its source file declares it.
type declaration struct {
	importPath string
	// The file's import paths by local name.
	imports map[string]string
	expr    ast.Expr
}

// declarations parses the packages' types, and returns them by messageName.
func declarations(packages []apiPackage) map[string]declaration {
	all := map[string]declaration{}
	for _, pkg := range packages {
		entries, err := os.ReadDir(pkg.dir)
		check(err)
		for _, entry := range entries {
			name := entry.Name()
			if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "generated") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(pkg.dir, name), nil, parser.SkipObjectResolution)
			check(err)
			imports := importsOf(file)
			for _, decl := range file.Decls {
				if group, ok := decl.(*ast.GenDecl); ok && group.Tok == token.TYPE {
					for _, spec := range group.Specs {
						spec := spec.(*ast.TypeSpec)
						all[messageName(pkg.importPath, spec.Name.Name)] = declaration{pkg.importPath, imports, spec.Type}
					}
				}
			}
		}
	}
	return all
}

func importsOf(file *ast.File) map[string]string {
	imports := map[string]string{}
	for _, spec := range file.Imports {
		path := strings.Trim(spec.Path.Value, `"`)
		if spec.Name == nil {
			imports[filepath.Base(path)] = path
		} else {
			imports[spec.Name.Name] = path
		}
	}
	return imports
}
