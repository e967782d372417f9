package catalog

import (
	"fmt"
	"slices"
)

// maxProblems limits the result of Problems.
const maxProblems = 10

// unsupportedSettings are the fields of Confluent's configuration that change which schema a client gets or may register.
var unsupportedSettings = []string{
	"alias", "compatibilityGroup", "compatibilityPolicy", "validateFields", "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet",
}

// neutralValues are the values with which such a field changes nothing.
var neutralValues = []string{"", "null", "false", `""`, `"STRICT"`}

// Problems lists what the log of a foreign registry has, and this registry would treat in another way.
func (c *Catalog) Problems(e *Examiner) ([]string, error) {
	problems := c.unsupported()
	for _, id := range c.idsWithSeveralTexts() {
		differ, err := e.ambiguous(c, listed(c, c.byID, id, true))
		if err != nil {
			return nil, err
		}
		if differ {
			problems = append(problems, fmt.Sprintf("different schemas have the id %d", id))
		}
	}
	slices.Sort(problems)
	if more := len(problems) - maxProblems; more > 0 {
		problems = append(problems[:maxProblems], fmt.Sprintf("and %d more", more))
	}
	return problems, nil
}

func (c *Catalog) idsWithSeveralTexts() (ids []int32) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for id, uses := range c.byID {
		if slices.ContainsFunc(uses, func(v *Version) bool { return v.content != uses[0].content }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// unsupported describes the records, rules and settings that this registry does not support.
func (c *Catalog) unsupported() (problems []string) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if c.skipped > 0 {
		add("the registry skips %d of the records, the first with the %v", c.skipped, c.firstSkipped)
	}
	for subject, versions := range c.subjects {
		if latest := last(versions, false); latest != nil && latest.RuleSet != nil {
			add("subject %.300q has rules, so it can get no further version", subject)
		}
	}
	for subject, config := range c.configs {
		for _, name := range unsupportedSettings {
			if !slices.Contains(neutralValues, string(config[name])) {
				add("the setting %s of %s has no effect", name, describe(subject))
			}
		}
	}
	return problems
}
