package config

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/markdown"
	"github.com/troupe-mq/troupe/wire/amount"
)

func TestSettingsPageMatchesCode(t *testing.T) {
	brokers, topics, groups := allBrokerKeys(), settings.TopicKeys(), settings.GroupKeys()
	var general, ofListeners []settings.Key
	for _, k := range brokers {
		if settings.IsListenerKey(k.Name) {
			ofListeners = append(ofListeners, k)
		} else {
			general = append(general, k)
		}
	}
	markdown.CheckGenerated(t, "SETTINGS.md", map[string]string{
		"brokers":            brokerTable(t, general),
		"listeners":          brokerTable(t, ofListeners),
		"topics":             inheritingTable(t, topics),
		"groups":             inheritingTable(t, groups),
		"ignored by brokers": ignoredList(t, func(r *settings.IgnoredKeys) string { return r.Brokers }),
		"ignored by topics":  ignoredList(t, func(r *settings.IgnoredKeys) string { return r.Topics }),
		"ignored by groups":  ignoredList(t, func(r *settings.IgnoredKeys) string { return r.Groups }),
		"ignored prefixes":   prefixList(),
	})
}

// allBrokerKeys returns the broker keys of package settings and those of this package, sorted by name.
func allBrokerKeys() []settings.Key {
	keys := make(map[string]settings.Key)
	for _, k := range settings.BrokerKeys() {
		keys[k.Name] = k
	}
	for name, own := range ownKeys {
		keys[name] = settings.Key{Name: name, Doc: own.doc, Default: own.byDefault, Unset: own.byDefault == ""}
	}
	return slices.SortedFunc(maps.Values(keys), func(a, b settings.Key) int { return strings.Compare(a.Name, b.Name) })
}

// brokerTable returns the table of the broker keys that have an effect.
func brokerTable(t *testing.T, keys []settings.Key) string {
	t.Helper()
	changes := map[settings.Update]string{settings.ReadOnly: "restart", settings.PerBroker: "live", settings.ClusterWide: "live, cluster"}
	var table strings.Builder
	table.WriteString(markdown.TableHead("Key, variable, flag", "Default", "Change", "Meaning"))
	for _, k := range keys {
		if k.Effect == settings.HasEffect {
			table.WriteString(markdown.TableRow(markdown.Code("<br>", formsOf(t, k.Name)...), defaultOf(k), changes[k.Update], markdown.Description(t, k.Name, k.Doc)))
		}
	}
	return table.String()
}

// formsOf returns a broker key, its environment variable, and its flag if it has one.
func formsOf(t *testing.T, key string) []string {
	t.Helper()
	variable := EnvironmentPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
	if got := environmentSettings([]string{variable + "=x"}); len(got) != 1 || got[0].Key != key {
		t.Errorf("settings of the variable %s = %v, want %s", variable, got, key)
	}
	forms := []string{key, variable}
	for _, alias := range slices.Sorted(maps.Keys(aliases)) {
		if aliases[alias] == key && !strings.Contains(alias, ".") { // an alias with a dot is an older key of Kafka
			forms = append(forms, "--"+alias)
		}
	}
	return forms
}

// inheritingTable returns the table of the keys of topics or groups that have an effect.
func inheritingTable(t *testing.T, keys []settings.Key) string {
	t.Helper()
	var table strings.Builder
	table.WriteString(markdown.TableHead("Key", "Default", "Broker key", "Meaning"))
	for _, k := range keys {
		if k.Effect != settings.HasEffect {
			continue
		}
		var synonyms []string
		for _, s := range k.Synonyms {
			synonyms = append(synonyms, s.Name)
		}
		table.WriteString(markdown.TableRow(markdown.Code("", k.Name), defaultOf(k), markdown.Code("<br>", synonyms...), markdown.Description(t, k.Name, k.Doc)))
	}
	return table.String()
}

func defaultOf(k settings.Key) string {
	if k.Unset || k.Default == "" {
		return ""
	}
	if k.Name == settings.KeyBalanceMode { // see metadata.FoundCluster
		return "`full` in a new cluster, otherwise " + markdown.Code("", k.Default)
	}
	if readable := amount.Readable(k.Name, k.Default); readable != "" {
		return markdown.Code("", k.Default) + " (" + readable + ")"
	}
	return markdown.Code("", k.Default)
}

// ignoredList returns the keys without effect as a list, with one item for each row of their table. The function
// "names" selects the keys of brokers, topics or groups.
func ignoredList(t *testing.T, names func(*settings.IgnoredKeys) string) string {
	t.Helper()
	var list strings.Builder
	for _, row := range settings.IgnoredKeyTable() {
		keys := strings.Fields(names(&row))
		if len(keys) == 0 {
			continue
		}
		decision := "Harmless: "
		if row.Tolerated {
			decision = "A warning: "
		} else if row.Remedy != "" {
			decision = "**Refused**: "
		}
		item := "- " + decision + markdown.Description(t, keys[0], row.Reason+".") + " " + markdown.Code(", ", keys...)
		if len(row.Harmless) > 0 {
			short := make([]string, len(row.Harmless))
			for i, value := range row.Harmless {
				if short[i] = value; !strings.HasSuffix(value, "*") {
					short[i] = value[strings.LastIndex(value, ".")+1:] // a class without its package
				}
			}
			item += ". Harmless: " + markdown.Code(", ", slices.Compact(short)...)
		}
		list.WriteString(wrapLines(item, "  "))
	}
	return list.String()
}

// prefixList returns what a broker does with unknown keys, by their prefix.
func prefixList() string {
	lenient := slices.DeleteFunc(slices.Clone(foreignFamilies), func(family string) bool { return slices.Contains(strictFamilies, family) })
	return wrapLines("- **Refused**: "+markdown.Code(", ", strictFamilies...), "  ") + wrapLines("- A warning: "+markdown.Code(", ", lenient...), "  ")
}

// wrapLines breaks a text into lines of about 120 columns, and indents all lines but the first.
func wrapLines(text, indent string) string {
	var out strings.Builder
	width := 0
	for word := range strings.FieldsSeq(text) {
		switch {
		case width == 0:
		case width+len(word) >= 120:
			out.WriteString("\n" + indent)
			width = len(indent)
		default:
			out.WriteByte(' ')
		}
		out.WriteString(word)
		width += len(word) + 1
	}
	return out.String() + "\n"
}
