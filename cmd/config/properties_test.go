package config

import (
	"slices"
	"strings"
	"testing"
)

// The cases come from the documentation of java.util.Properties.load.
func TestParsePropertiesFollowsJava(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       []property
	}{
		{"empty", "", nil},
		{"blank lines and comments", "\n  \t\n# a=b\n  ! c=d\n", nil},
		{"equals", "a=b", []property{{"a", "b", 1}}},
		{"colon", "a: b", []property{{"a", "b", 1}}},
		{"white space as the separator", "Truth Beauty", []property{{"Truth", "Beauty", 1}}},
		{"white space around the separator", "   Truth \t=\t  Beauty", []property{{"Truth", "Beauty", 1}}},
		{"a second separator belongs to the value", "a==b:c", []property{{"a", "=b:c", 1}}},
		{"no value", "cheeses", []property{{"cheeses", "", 1}}},
		{"escaped separators in the key", `a\ b\:c\=d=e`, []property{{"a b:c=d", "e", 1}}},
		{"continuation", "fruits   apple, banana, \\\n     pear, \\\n  \tmango\nb=1", []property{{"fruits", "apple, banana, pear, mango", 1}, {"b", "1", 4}}},
		{"a backslash does not continue a comment", "# a \\\nb=c", []property{{"b", "c", 2}}},
		{"a continuation line can begin with #", "a=b\\\n#c", []property{{"a", "b#c", 1}}},
		{"a blank line ends a continuation", "a=b\\\n\nc=d", []property{{"a", "b", 1}, {"c", "d", 3}}},
		{"two backslashes at the end of a line do not continue it", "a=b\\\\\nc=d", []property{{"a", `b\`, 1}, {"c", "d", 2}}},
		{"backslash at the end of the file", "a=b\\", []property{{"a", "b", 1}}},
		{"escapes", `a=\t\n\r\f\\\z`, []property{{"a", "\t\n\r\f\\z", 1}}},
		{"unicode", `a=\u00e9\uD83D\uDE00é`, []property{{"a", "é😀é", 1}}},
		{"half a surrogate pair", `a=\ud83dx`, []property{{"a", "\ufffdx", 1}}},
		{"white space at the end is kept", "a=b ", []property{{"a", "b ", 1}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := parseProperties(c.text)
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("parseProperties = %+v, %v; want %+v", got, err, c.want)
			}
		})
	}
}

func TestParsePropertiesErrorNamesLineOfBadEscape(t *testing.T) {
	for _, text := range []string{"x=1\n" + `a=\u12`, "x=1\n" + `a=\u12g4`, "x=1\n" + `\u=1`} {
		if _, err := parseProperties(text); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("error for %q = %v, want one that names line 2", text, err)
		}
	}
}

// FuzzParseProperties checks that no text makes the parser panic, and that an escaped key and value are read back unchanged.
func FuzzParseProperties(f *testing.F) {
	f.Add("a=b", "key", "value")
	f.Add("a\\\n  b : c\\u0041\r\n!x\n\\", "a b=c:", " \\ \t\n#")
	f.Add(kafkaDefault, "log.dirs", "/a,/b")
	f.Add(`\ud83d\ude00\ud83d\u`, "é", "😀")
	f.Fuzz(func(t *testing.T, text, key, value string) {
		_, _ = parseProperties(text)

		key, value = strings.ToValidUTF8(key, "?"), strings.ToValidUTF8(value, "?")
		if strings.HasPrefix(key, "\ufeff") || key == "" {
			return
		}
		got, err := parseProperties(escapeProperty(key) + "=" + escapeProperty(value))
		if want := []property{{key, value, 1}}; err != nil || !slices.Equal(got, want) {
			t.Errorf("properties after escaping and parsing = %+v, %v; want %+v", got, err, want)
		}
	})
}

// escapeProperty escapes all characters that have a meaning in a properties file.
func escapeProperty(s string) string {
	replacer := strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`, `\`, `\\`, " ", `\ `, "=", `\=`, ":", `\:`, "#", `\#`, "!", `\!`)
	return replacer.Replace(s)
}

// In these files, an operator has made a mistake near a password or a private key. The error must not show this secret.
func TestErrorsOfConfigFileHideValues(t *testing.T) {
	for name, text := range map[string]string{
		"escape.properties":      `ssl.key.password=\usesame`,
		"next line.properties":   "ssl.key.password=\nsesame",
		"private key.properties": "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIEsesame\nsesame==",
		"alias.yaml":             "ssl.key.password: *sesame",
		"text.yaml":              "sesame",
	} {
		_, err := Load(Sources{File: writeConfig(t, name, text)})
		if err == nil || strings.Contains(strings.ReplaceAll(err.Error(), name, ""), "sesa") {
			t.Errorf("error of %s = %v, want one without the value", name, err)
		}
	}
}
