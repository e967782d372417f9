package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

const (
	hiddenStatement = "the header hides a statement: write it on a line of its own"
	manyValues      = "the line assigns several values: write one assignment in each line"
)

// maxHeaderValues is the largest number of values in an assignment in a header, which has no room for a second statement.
// An example is "if got, want := f(), 3; got != want".
const maxHeaderValues = 2

type finding struct {
	at      token.Pos
	problem string
}

// findPacked returns the packed statements of a file.
func findPacked(file *ast.File) (found []finding) {
	inHeader := map[ast.Node]bool{}
	for node := range ast.Preorder(file) {
		init, conditions := header(node)
		if init != nil && !isTested(init, conditions) {
			found = append(found, finding{init.Pos(), hiddenStatement})
		}
		inHeader[init] = true
		if loop, ok := node.(*ast.ForStmt); ok {
			inHeader[loop.Init] = true
			inHeader[loop.Post] = true
		}
		maxValues := 1
		if inHeader[node] {
			maxValues = maxHeaderValues
		}
		if assignsMany(node, maxValues) {
			found = append(found, finding{node.Pos(), manyValues})
		}
	}
	return found
}

// header returns the statement in the header of an if or a switch, or nil. The conditions of a switch include its cases.
func header(node ast.Node) (init ast.Stmt, conditions []ast.Node) {
	switch s := node.(type) {
	case *ast.IfStmt:
		return s.Init, []ast.Node{s.Cond}
	case *ast.TypeSwitchStmt:
		return s.Init, []ast.Node{s.Assign}
	case *ast.SwitchStmt:
		if s.Tag != nil {
			conditions = append(conditions, s.Tag)
		}
		for _, clause := range s.Body.List {
			for _, condition := range clause.(*ast.CaseClause).List {
				conditions = append(conditions, condition)
			}
		}
		return s.Init, conditions
	}
	return nil, nil
}

// isTested reports whether a statement only assigns values that the conditions name. Of the results of one call, they must name one.
// An assignment such as += counts as an increment.
func isTested(init ast.Stmt, conditions []ast.Node) bool {
	assignment, ok := init.(*ast.AssignStmt)
	if !ok || assignment.Tok != token.ASSIGN && assignment.Tok != token.DEFINE {
		return false
	}
	named := map[string]bool{}
	for _, condition := range conditions {
		addNames(named, condition)
	}
	tested := 0
	for _, target := range assignment.Lhs {
		if named[types.ExprString(target)] {
			tested++
		}
	}
	return tested >= len(assignment.Rhs)
}

// addNames adds the text of each expression in a node. The field in "p.err" does not name the variable err.
func addNames(named map[string]bool, node ast.Node) {
	ast.Inspect(node, func(part ast.Node) bool {
		if expression, ok := part.(ast.Expr); ok {
			named[types.ExprString(expression)] = true
		}
		selector, isSelector := part.(*ast.SelectorExpr)
		if isSelector {
			addNames(named, selector.X)
		}
		return !isSelector
	})
}

// assignsMany reports whether a node assigns or defines too many values. It allows variables to swap their values.
func assignsMany(node ast.Node, maxValues int) bool {
	switch s := node.(type) {
	case *ast.AssignStmt:
		return len(s.Rhs) > maxValues && !slices.Equal(sortedTexts(s.Lhs), sortedTexts(s.Rhs))
	case *ast.ValueSpec:
		return len(s.Values) > maxValues
	}
	return false
}

func sortedTexts(expressions []ast.Expr) (texts []string) {
	for _, expression := range expressions {
		texts = append(texts, types.ExprString(expression))
	}
	slices.Sort(texts)
	return texts
}
