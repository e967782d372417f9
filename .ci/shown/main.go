// Command shown lists the types that the given packages show to their users. The part api of .ci/run checks these types with apidiff.
//
// A package shows each type that a program can reach from its exported names, through signatures, exported fields, methods and
// aliases. The constants and variables of a shown type belong to it. Types of other modules are not listed.
//
// It must run in the root of the module. It prints a line with import path and name for each type, constant and variable:
//
//	$ go run ./.ci/shown github.com/troupe-mq/troupe/wire/client
//	github.com/troupe-mq/troupe/wire Broker
//	...
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const module = "github.com/troupe-mq/troupe/"

func main() {
	if err := list(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "shown:", err)
		os.Exit(1)
	}
}

func list(roots []string) error {
	packages, err := load(roots)
	if err != nil {
		return err
	}
	shown := typeSet{}
	for _, root := range roots {
		for _, object := range exported(packages[root]) {
			shown.add(object.Type())
		}
	}
	var lines []string
	for name := range shown {
		lines = append(lines, name.Pkg().Path()+" "+name.Name())
	}
	for path, pkg := range packages {
		for _, object := range exported(pkg) {
			if named, ok := types.Unalias(object.Type()).(*types.Named); ok && shown[named.Obj()] {
				lines = append(lines, path+" "+object.Name())
			}
		}
	}
	slices.Sort(lines)
	_, err = fmt.Println(strings.Join(slices.Compact(lines), "\n"))
	return err
}

// load compiles the roots, and returns them and their dependencies in this module by import path.
func load(roots []string) (map[string]*types.Package, error) {
	command := exec.Command("go", append([]string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, roots...)...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := map[string]string{}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	packages := map[string]*types.Package{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
		if !strings.HasPrefix(path, module) {
			continue
		}
		if packages[path], err = from.Import(path); err != nil {
			return nil, err
		}
	}
	return packages, nil
}

func exported(pkg *types.Package) []types.Object {
	var objects []types.Object
	for _, name := range pkg.Scope().Names() {
		if token.IsExported(name) {
			objects = append(objects, pkg.Scope().Lookup(name))
		}
	}
	return objects
}

// typeSet has named types and aliases of this module.
type typeSet map[*types.TypeName]bool

// add adds t, and all types that a program can reach from t.
func (s typeSet) add(t types.Type) {
	switch t := t.(type) {
	case *types.Alias:
		s.addName(t.Obj())
		s.add(t.Rhs())
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			s.add(argument)
		}
		if s.addName(t.Obj()) {
			s.add(t.Origin().Underlying())
			for method := range t.Origin().Methods() {
				s.addIf(method.Exported(), method.Type())
			}
		}
	case *types.Struct:
		for field := range t.Fields() {
			s.addIf(field.Exported() || field.Embedded(), field.Type())
		}
	case *types.Interface:
		for method := range t.Methods() {
			s.addIf(method.Exported(), method.Type())
		}
	case *types.Signature:
		s.add(t.Params())
		s.add(t.Results())
	case *types.Tuple:
		for variable := range t.Variables() {
			s.add(variable.Type())
		}
	case *types.Map:
		s.add(t.Key())
		s.add(t.Elem())
	case interface{ Elem() types.Type }: // pointer, slice, array or channel
		s.add(t.Elem())
	}
}

func (s typeSet) addIf(visible bool, t types.Type) {
	if visible {
		s.add(t)
	}
}

// addName adds a type of this module, and reports whether the type is new in the set.
func (s typeSet) addName(name *types.TypeName) bool {
	if s[name] || name.Pkg() == nil || !strings.HasPrefix(name.Pkg().Path(), module) {
		return false
	}
	s[name] = true
	return true
}
