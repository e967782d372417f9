package certs

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// Rules turn the distinguished name of a client certificate into the name of a user (ssl.principal.mapping.rules). The first rule
// that matches the whole name applies. Without rules, the distinguished name itself is the user.
type Rules []rule

type rule struct {
	pattern     *regexp.Regexp // nil: the rule DEFAULT, which accepts every name unchanged
	whole       *regexp.Regexp // rule.pattern, anchored so that it must match the whole name
	canBeEmpty  bool           // rule.pattern can match an empty part of a name
	replacement []piece
	change      func(string) string // changes the case of the result
	ignoresCase bool
}

// piece is a part of a replacement: a text, or a group of the pattern.
type piece struct {
	text  string
	group int // used if text is ""
}

// ruleForm is the pattern with which Kafka splits a list of rules. A rule can contain commas, and "/" after a backslash.
const ruleForm = `(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?).*?|(.*?)`

var (
	ruleSplitter = regexp.MustCompile(`\s*(` + ruleForm + `)\s*(?:,\s*|$)`)
	ruleParser   = regexp.MustCompile(`^(?:` + ruleForm + `)`)
	ignoreCase   = regexp.MustCompile(`\(\?[a-z]*i`)
)

func parseRules(text string) (Rules, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	var rules Rules
	for _, split := range ruleSplitter.FindAllStringSubmatch(strings.TrimSpace(text), -1) {
		one := split[1]
		if one == "" {
			continue
		}
		parts := ruleParser.FindStringSubmatch(one)
		if parts == nil || parts[0] != one {
			return nil, fmt.Errorf("%q is not a rule; write DEFAULT or RULE:pattern/replacement/, with L or U at the end for lower or upper case", one)
		}
		if parts[1] != "" {
			rules = append(rules, rule{})
			continue
		}
		parsed, err := newRule(parts[2], parts[3], parts[4])
		if err != nil {
			return nil, fmt.Errorf("rule %q: %w", one, err)
		}
		rules = append(rules, parsed)
	}
	if len(rules) == 0 {
		return nil, errors.New("there is no rule; write DEFAULT to use the whole name of the certificate")
	}
	return rules, nil
}

func newRule(pattern, replacement, letterCase string) (rule, error) {
	if err := checkPattern(pattern); err != nil {
		return rule{}, err
	}
	r := rule{ignoresCase: ignoreCase.MatchString(pattern)}
	var err error
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return rule{}, fmt.Errorf("%w; Troupe supports the syntax of RE2, which has no lookaround, no backreferences and no possessive quantifiers", err)
	}
	if tree, err := syntax.Parse(pattern, syntax.Perl); err == nil && repeatsEmptyGroup(tree) {
		return rule{}, errors.New("repeating a group that can be empty, as in (a*)+, is not supported, " +
			"because the text of the group would differ from Kafka's; remove the repetition")
	}
	r.whole = regexp.MustCompile(`\A(?:` + pattern + `)\z`)
	// \b does not match "", but it matches the empty text at the end of "ab". So canBeEmpty is also true for patterns with \b or \B.
	r.canBeEmpty = r.whole.MatchString("") || strings.Contains(strings.ToLower(pattern), `\b`)
	if r.replacement, err = parseReplacement(replacement, r.pattern); err != nil {
		return rule{}, err
	}
	switch letterCase {
	case "L":
		r.change = cases.Lower(language.English).String
	case "U":
		r.change = cases.Upper(language.English).String
	}
	return r, nil
}

// checkPattern refuses patterns that Go accepts, but understands differently than Java.
func checkPattern(pattern string) error {
	inClass := false
	for i := 0; i < len(pattern); i++ {
		rest := pattern[i:]
		switch {
		case strings.HasPrefix(rest, `\Q`) && !inClass:
			end := strings.Index(rest, `\E`)
			if end < 0 {
				return errors.New(`\Q needs \E after it`)
			}
			i += end + 1
		case rest[0] == '\\' && len(rest) > 1:
			if rest[1] >= '1' && rest[1] <= '9' {
				return fmt.Errorf("the backreference %s is not supported", rest[:2])
			}
			if rest[1] == 'v' {
				return errors.New(`\v is not supported`)
			}
			i++
		case inClass && (rest[0] == '[' || strings.HasPrefix(rest, "&&")):
			return errors.New("a class in a class, as in [a-z&&[^b]], is not supported")
		case inClass:
			inClass = rest[0] != ']'
		case rest[0] == '[':
			inClass = true
			for _, first := range []string{"^", "]"} { // as the first character of a class, ] is a part of it
				if strings.HasPrefix(pattern[i+1:], first) {
					i++
				}
			}
		case strings.HasPrefix(rest, "(?"):
			flags, _, _ := strings.Cut(rest[2:], ")")
			flags, _, _ = strings.Cut(flags, ":")
			if strings.Trim(flags, "imsU-") == "" && strings.ContainsAny(flags, "U") {
				return errors.New("the flag U is not supported")
			}
		}
	}
	return nil
}

// repeatsEmptyGroup reports whether a pattern repeats a group that can match the empty text. For such a group, Java takes the
// text of the last repetition, which is empty. Go can take another text, so newRule refuses the pattern.
func repeatsEmptyGroup(tree *syntax.Regexp) bool {
	repeats := slices.Contains([]syntax.Op{syntax.OpStar, syntax.OpPlus, syntax.OpRepeat}, tree.Op)
	if repeats && tree.MaxCap() > 0 && regexp.MustCompile(`\A(?:`+tree.Sub[0].String()+`)\z`).MatchString("") {
		return true
	}
	return slices.ContainsFunc(tree.Sub, repeatsEmptyGroup)
}

// parseReplacement parses a replacement as Kafka and Java do: $1 and ${name} stand for groups, and a backslash makes the next
// character plain text. In a pattern with one group, $12 stands for this group and the text "2", and $2 is plain text.
func parseReplacement(replacement string, pattern *regexp.Regexp) ([]piece, error) {
	var pieces []piece
	var text strings.Builder
	group := func(g int) {
		if text.Len() > 0 {
			pieces = append(pieces, piece{text: text.String()})
			text.Reset()
		}
		pieces = append(pieces, piece{group: g})
	}
	for i := 0; i < len(replacement); i++ {
		rest := replacement[i+1:]
		switch c := replacement[i]; {
		case c == '\\' && rest != "":
			text.WriteByte(rest[0])
			i++
		case c != '$':
			text.WriteByte(c)
		case strings.HasPrefix(rest, "{"):
			name, _, closed := strings.Cut(rest[1:], "}")
			g := pattern.SubexpIndex(name)
			if !closed || g < 0 {
				return nil, fmt.Errorf("the pattern has no group for %q in the replacement", "$"+rest)
			}
			group(g)
			i += len(name) + 2
		case rest == "" || rest[0] < '0' || rest[0] > '9':
			return nil, errors.New(`after "$", the replacement needs the number of a group; write \$ for the character "$"`)
		case int(rest[0]-'0') > pattern.NumSubexp() && pattern.NumSubexp() == 0:
			return nil, fmt.Errorf("the pattern has no group for $%[1]c in the replacement; "+
				"put parentheses around the part of the pattern that $%[1]c stands for", rest[0])
		case int(rest[0]-'0') > pattern.NumSubexp():
			text.WriteByte(c)
		default:
			g, digits := 0, 0
			for ; digits < len(rest) && rest[digits] >= '0' && rest[digits] <= '9'; digits++ {
				longer := 10*g + int(rest[digits]-'0')
				if longer > pattern.NumSubexp() {
					break
				}
				g = longer
			}
			group(g)
			i += digits
		}
	}
	if text.Len() > 0 {
		pieces = append(pieces, piece{text: text.String()})
	}
	return pieces, nil
}

// user returns the name of the user for a distinguished name.
func (r Rules) user(name string) (string, error) {
	if len(r) == 0 {
		return name, nil
	}
	for _, one := range r {
		if user, ok := one.apply(name); ok {
			return user, nil
		}
	}
	return "", fmt.Errorf("no rule of %s matches the certificate of %.300q; add a rule for this name, or DEFAULT at the end", keyPrincipalRules, name)
}

// Names with the following characters match no rule except DEFAULT, because the patterns of Java and Go treat the characters differently.
// The characters in foldToASCII matter only if a pattern ignores case: Go then treats them as the letters "s" and "k".
const (
	lineEnds    = "\n\v\r\u0085\u2028\u2029"
	foldToASCII = "\u017f\u212a"
)

// apply returns the result of a rule, or false if the rule does not match the whole name.
func (r rule) apply(name string) (string, bool) {
	if r.pattern == nil {
		return name, true
	}
	if strings.ContainsAny(name, lineEnds) || r.ignoresCase && strings.ContainsAny(name, foldToASCII) || !r.whole.MatchString(name) {
		return "", false
	}
	var user strings.Builder
	done := 0
	replace := func(match []int) {
		user.WriteString(name[done:match[0]])
		done = match[1]
		for _, p := range r.replacement {
			if p.text != "" {
				user.WriteString(p.text)
			} else if from := match[2*p.group]; from >= 0 {
				user.WriteString(name[from:match[2*p.group+1]])
			}
		}
	}
	// Kafka replaces every match in the name, although the pattern matches the whole name. So Kafka replaces .* twice, because .*
	// also matches the empty text at the end. Go's regexp omits an empty match directly after another match, so this loop adds it.
	matches := r.pattern.FindAllStringSubmatchIndex(name, -1)
	for i, match := range matches {
		replace(match)
		if end := match[1]; r.canBeEmpty && match[0] < end && (i+1 == len(matches) || matches[i+1][0] > end) {
			if next := r.matchAt(name, end); next != nil && next[1] == end {
				replace(next)
			}
		}
	}
	user.WriteString(name[done:])
	if r.change != nil {
		return r.change(user.String()), true
	}
	return user.String(), true
}

// matchAt returns the match of the pattern that begins at an offset, or nil.
func (r rule) matchAt(name string, offset int) []int {
	exact, err := regexp.Compile(`\A` + regexp.QuoteMeta(name[:offset]) + `(` + r.pattern.String() + `)`)
	if err != nil {
		return nil
	}
	if match := exact.FindStringSubmatchIndex(name); match != nil {
		return match[2:]
	}
	return nil
}
