package catalog

import (
	"fmt"
	"slices"
)

// maxProblems limits the result of Problems.
const maxProblems = 10

// unsupportedSettings are the fields of Confluent's configuration that change which schema a client gets or may register.
var unsupportedSettings = []string{"alias", "compatibilityGroup", "defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"}

// Problems lists what the log of a foreign registry has, and this registry would treat in another way.
func (c *Catalog) Problems() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	var problems []string
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if c.skipped > 0 {
		add("the registry skips %d of the records, the first with the %v", c.skipped, c.firstSkipped)
	}
	for id, uses := range c.byID {
		if ambiguous(uses) {
			add("different schemas have the id %d", id)
		}
	}
	for subject, versions := range c.subjects {
		if latest := last(versions, false); latest != nil && latest.RuleSet != nil {
			add("subject %.300q has rules, so it can get no further version", subject)
		}
	}
	for subject, config := range c.configs {
		for _, name := range unsupportedSettings {
			if notNull(config[name]) != nil {
				add("the setting %s of %s has no effect", name, describe(subject))
			}
		}
	}
	slices.Sort(problems)
	if more := len(problems) - maxProblems; more > 0 {
		problems = append(problems[:maxProblems], fmt.Sprintf("and %d more", more))
	}
	return problems
}
