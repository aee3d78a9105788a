package main

// The tables in this file come from source code, because reflection cannot reach a type that no kind uses.

import (
	"go/ast"
	"go/types"
	"path"
	"reflect"
	"slices"
	"strings"
)

func fieldsOf(decl declaration) []*ast.Field {
	if structure, ok := decl.expr.(*ast.StructType); ok {
		return structure.Fields.List
	}
	return nil
}

func tagOf(field *ast.Field) reflect.StructTag {
	if field.Tag == nil {
		return ""
	}
	return reflect.StructTag(strings.Trim(field.Tag.Value, "`"))
}

// fieldOrder returns field numbers in the order of the Go struct, which is the order in JSON, for the messages
// where that is not ascending.
func fieldOrder() map[string][]int {
	packages := apiPackages()
	declared := declarations(packages)
	orders := map[string][]int{}
	for name := range parseProtos(packages) {
		var numbers []int
		for _, field := range fieldsOf(declared[name]) {
			if number, ok := fieldNumber(tagOf(field)); ok {
				numbers = append(numbers, number)
			}
		}
		if !slices.IsSorted(numbers) {
			orders[name] = numbers
		}
	}
	return orders
}

// goTypes returns, by message, the fields whose Go type cannot be inferred from the protobuf type, such as
// v1.Protocol for a string. Decoding errors name these types.
func goTypes() map[string][]pair {
	packages := apiPackages()
	const uidPackage = "k8s.io/apimachinery/pkg/types"
	declared := declarations(append(packages, apiPackage{uidPackage, goList("-f", "{{.Dir}}", uidPackage)}))
	table := map[string][]pair{}
	for name := range parseProtos(packages) {
		for _, field := range fieldsOf(declared[name]) {
			key, _, _ := strings.Cut(tagOf(field).Get("json"), ",")
			if text, named := describeType(field.Type, declared[name], declared); named && key != "" && key != "-" {
				table[name] = append(table[name], pair{key, text})
			}
		}
	}
	return table
}

// describeType spells a type without pointers, and reports whether it involves a named type that is not a struct.
func describeType(expr ast.Expr, owner declaration, declared map[string]declaration) (text string, named bool) {
	qualified := func(importPath, name string) (string, bool) {
		decl, found := declared[messageName(importPath, name)]
		_, isStruct := decl.expr.(*ast.StructType)
		return path.Base(importPath) + "." + name, found && !isStruct
	}
	switch node := expr.(type) {
	case *ast.StarExpr:
		return describeType(node.X, owner, declared)
	case *ast.ArrayType:
		item, named := describeType(node.Elt, owner, declared)
		return "[]" + item, named
	case *ast.MapType:
		key, keyNamed := describeType(node.Key, owner, declared)
		value, valueNamed := describeType(node.Value, owner, declared)
		return "map[" + key + "]" + value, keyNamed || valueNamed
	case *ast.SelectorExpr:
		return qualified(owner.imports[types.ExprString(node.X)], node.Sel.Name)
	case *ast.Ident:
		if node.IsExported() {
			return qualified(owner.importPath, node.Name)
		}
	}
	return types.ExprString(expr), false
}
