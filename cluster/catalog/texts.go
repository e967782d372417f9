package catalog

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Registries have spelled one schema in several ways. Karapace sorts the keys of the client's JSON, and each registry has changed its
// print over the years. A registry writes its own spelling when it deletes a version or adds a subject, so one id can have several texts.

// words is a hash of the words in a schema. It ignores their order and all that lies between them, so most spellings of a schema have the
// same hash. It finds candidates without parsing; only an Examiner can say whether they are the same schema.
type words uint64

func wordsOf(s wire.SchemaText) words {
	sum := sumOfWords(s.Text)
	for _, r := range s.References {
		sum += sumOfWords(r.Subject) * words(r.Version)
	}
	return sum
}

// sumOfWords adds the hashes of the runs of ASCII letters and digits. An escape separates words, like the character that it stands for.
func sumOfWords(text string) (sum words) {
	const prime = 1099511628211                                      // of FNV
	scatter := func(word words) words { return word * (word >> 32) } // or else the last characters of two words could cancel out
	var word words
	for i := 0; i < len(text); i++ {
		b := text[i]
		if 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' {
			word = (word ^ words(b)) * prime
			continue
		}
		sum += scatter(word)
		word = 0
		if b == '\\' && i+1 < len(text) {
			i++
			if text[i] == 'u' {
				i += len("00e9")
			}
		}
	}
	return sum + scatter(word)
}

// reusable returns the schema of any subject whose id a client's schema gets, or nil. The text is the one that the registry would store for it.
func (c *Catalog) reusable(e *Examiner, sent, text wire.SchemaText) (*Schema, error) {
	candidates := c.candidates(wordsOf(text))
	content := digestOf(text)
	for _, s := range candidates {
		if s.content != content {
			continue
		}
		if differ, err := e.ambiguous(c, listed(c, c.byID, s.ID, true)); err != nil || !differ {
			return s, err
		}
	}
	o, err := e.examineAny(c, sent)
	if err != nil {
		return nil, err
	}
	for _, s := range slices.Concat(candidates, c.candidates(wordsOf(o.text))) {
		if same, err := e.respells(c, s, o); err != nil || same {
			return s, err
		}
	}
	return nil, nil
}

// candidates returns the schemas with certain words. A new version must not inherit metadata or rules, so it omits schemas with these.
func (c *Catalog) candidates(w words) (schemas []*Schema) {
	seen := map[*Schema]bool{} // many subjects can share a schema
	for _, v := range listed(c, c.byWords, w, true) {
		if v.Metadata == nil && v.RuleSet == nil && !seen[v.Schema] {
			seen[v.Schema] = true
			schemas = append(schemas, v.Schema)
		}
	}
	return schemas
}

// respells reports whether a stored schema is an offer in the spelling of another registry. Two different prints of this registry keep
// two ids even if they mean the same, as in Confluent's registry: tools take the order of columns from the text.
func (e *Examiner) respells(c *Catalog, s *Schema, o *offer) (bool, error) {
	if stored, err := e.summarize(c, s); err != nil || stored.meaning != o.meaning || !stored.foreign {
		return false, err
	}
	differ, err := e.ambiguous(c, listed(c, c.byID, s.ID, true))
	return !differ && err == nil, err
}

// ambiguous reports whether the versions with one id have different schemas. It parses them only if their texts differ.
func (e *Examiner) ambiguous(c *Catalog, uses []*Version) (bool, error) {
	for _, v := range uses {
		if v.content == uses[0].content {
			continue
		}
		first, err := e.summarize(c, uses[0].Schema)
		if err != nil {
			return false, err
		}
		other, err := e.summarize(c, v.Schema)
		if err != nil {
			return false, err
		}
		if other.looseMeaning != first.looseMeaning || first == (summary{}) {
			return true, nil
		}
	}
	return false, nil
}
