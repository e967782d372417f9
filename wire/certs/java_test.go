package certs

import (
	"bytes"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// kafkaLibrary is the directory with Kafka's Java client and its dependencies. The tests in bench/clients use it, too.
const kafkaLibrary = "../../bench/clients/java/target/lib"

// requireJava skips the test if Java or Kafka's client is not installed.
func requireJava(t *testing.T) {
	t.Helper()
	_, noJava := exec.LookPath("java")
	if _, err := os.Stat(kafkaLibrary); err != nil || noJava != nil {
		const reason = `Java or Kafka's client is not installed; ".ci/run clients" installs both`
		if os.Getenv("TROUPE_CLIENTS") == "require" {
			t.Fatal(reason)
		}
		t.Skip(reason)
	}
}

// askJava sends each line as a question to a Java program. A line in hexadecimal has either the subject of a certificate, or mapping
// rules and a name. For a subject, the answer is "=" and its name according to Java. For rules and a name, the answer is "=" and the
// user according to Kafka. After a failure, the answer is "error".
func askJava(t *testing.T, lines []string) []string {
	t.Helper()
	java := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-cp", kafkaLibrary+"/*", "testdata/Principals.java")
	java.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	var complaint bytes.Buffer
	java.Stderr = &complaint
	out, err := java.Output()
	answers := strings.Fields(string(out))
	if err != nil || len(answers) != len(lines) {
		t.Fatalf("answers of Java = %d, %v; want %d\n%s", len(answers), err, len(lines), complaint.String())
	}
	for i, answer := range answers {
		if text, ok := strings.CutPrefix(answer, "="); ok {
			decoded, err := hex.DecodeString(text)
			if err != nil {
				t.Fatal(err)
			}
			answers[i] = "=" + string(decoded)
		}
	}
	return answers
}

var (
	cn    = asn1.ObjectIdentifier{2, 5, 4, 3}
	c     = asn1.ObjectIdentifier{2, 5, 4, 6}
	l     = asn1.ObjectIdentifier{2, 5, 4, 7}
	st    = asn1.ObjectIdentifier{2, 5, 4, 8}
	o     = asn1.ObjectIdentifier{2, 5, 4, 10}
	ou    = asn1.ObjectIdentifier{2, 5, 4, 11}
	dc    = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}
	uid   = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}
	email = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

// part returns an attribute whose value has the given ASN.1 tag, which says what type of text it is.
func part(key asn1.ObjectIdentifier, tag int, value string) attribute {
	return attribute{key, asn1.RawValue{Tag: tag, Bytes: []byte(value)}}
}

func utf8(key asn1.ObjectIdentifier, value string) attributesSET {
	return attributesSET{part(key, asn1.TagUTF8String, value)}
}

// names are subjects of certificates, with the names that X500Principal.getName of Java 25 returns.
var names = []struct {
	subject []attributesSET // in the order of the certificate, which begins with the country
	java    string
}{
	{nil, ""},
	{[]attributesSET{utf8(c, "DE"), utf8(st, "Berlin"), utf8(l, "Mitte"), utf8(o, "Example GmbH"), utf8(ou, "Payments"), utf8(cn, "app")}, "CN=app,OU=Payments,O=Example GmbH,L=Mitte,ST=Berlin,C=DE"},
	{[]attributesSET{utf8(dc, "com"), utf8(dc, "example"), utf8(uid, "alice")}, "UID=alice,DC=example,DC=com"},
	{[]attributesSET{utf8(o, `Tom, Dick + "Harry"; <a>=b\c #1`), utf8(cn, "#1")}, `CN=\#1,O=Tom\, Dick \+ \"Harry\"\; \<a\>\=b\\c \#1`},
	{[]attributesSET{utf8(cn, "  two spaces  inside  ")}, `CN=\ \ two spaces  inside\ \ `},
	{[]attributesSET{utf8(cn, "   ")}, `CN=\ \ \ `},
	{[]attributesSET{utf8(cn, "")}, "CN="},
	{[]attributesSET{utf8(cn, "a\x00b\rc\nd\te\x7f")}, "CN=a\\00b\rc\nd\te\x7f"},
	{[]attributesSET{utf8(cn, "\r\n x \n\r")}, "CN=\\\r\n x \n\\\r"},
	{[]attributesSET{utf8(cn, "Zoë Łukasz 山田 😀")}, "CN=Zoë Łukasz 山田 😀"},
	{[]attributesSET{{part(cn, asn1.TagUTF8String, "app"), part(uid, asn1.TagUTF8String, "1")}, utf8(o, "x")}, "O=x,CN=app+UID=1"},
	{[]attributesSET{{part(ou, asn1.TagUTF8String, "b"), part(cn, asn1.TagUTF8String, "a")}}, "CN=a+OU=b"},
	{[]attributesSET{utf8(cn, "alice"), {part(email, asn1.TagIA5String, "alice@example.com")}}, "1.2.840.113549.1.9.1=#1611616c696365406578616d706c652e636f6d,CN=alice"},
	{[]attributesSET{utf8(asn1.ObjectIdentifier{2, 5, 4, 5}, "1234"), utf8(asn1.ObjectIdentifier{2, 5, 4, 4}, "Sur"), utf8(asn1.ObjectIdentifier{2, 5, 4, 42}, "Given")}, "2.5.4.42=#0c05476976656e,2.5.4.4=#0c03537572,2.5.4.5=#0c0431323334"},
	{[]attributesSET{utf8(asn1.ObjectIdentifier{2, 5, 4, 9}, "1 Main St"), utf8(asn1.ObjectIdentifier{2, 5, 4, 12}, "Dr"), utf8(asn1.ObjectIdentifier{2, 5, 4, 46}, "q")}, "2.5.4.46=#0c0171,2.5.4.12=#0c024472,STREET=1 Main St"},
	{[]attributesSET{utf8(asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 99999, 1}, "own"), utf8(asn1.ObjectIdentifier{2, 5, 4, 97}, "NTRDE-1")}, "2.5.4.97=#0c074e545244452d31,1.3.6.1.4.1.99999.1=#0c036f776e"},
	{[]attributesSET{{part(cn, asn1.TagPrintableString, "printable")}, {part(o, asn1.TagIA5String, "ia5")}, {part(ou, 20, "t61 \xe9")}, {part(l, 27, "general")}}, "L=general,OU=t61 é,O=ia5,CN=printable"},
	{[]attributesSET{{part(cn, asn1.TagBMPString, "\x00b\x00m\x00p\x5c\x71")}}, "CN=bmp山"},
	{[]attributesSET{{part(cn, asn1.TagNumericString, "123")}, {part(o, 28, "\x00\x00\x00u")}, {part(ou, asn1.TagBitString, "\x00\x01")}}, "OU=#03020001,O=#1c0400000075,CN=#1203313233"},
}

func TestDistinguishedNameIsSameAsInJava(t *testing.T) {
	for _, n := range names {
		if got, err := distinguishedName(encodeSubject(t, n.subject)); err != nil || got != n.java {
			t.Errorf("distinguished name = %q, %v; want %q as in Java", got, err, n.java)
		}
	}
}

func encodeSubject(t testing.TB, subject []attributesSET) []byte {
	t.Helper()
	der, err := asn1.Marshal(subject)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

func TestDistinguishedNameRejectsInvalidSubject(t *testing.T) {
	long := encodeSubject(t, []attributesSET{utf8(cn, strings.Repeat("x", maxName))})
	for _, subject := range [][]byte{nil, []byte("CN=alice"), append(encodeSubject(t, nil), 0), long} {
		if got, err := distinguishedName(subject); err == nil {
			t.Errorf("distinguished name of %.20x = %.20q, want an error", subject, got)
		}
	}
}

// mappings are rules with the result of Kafka 4.4 for a name: "=" and the user, or "error" if Kafka refuses the rules or
// the connection.
var mappings = []struct{ rules, name, user string }{
	{"DEFAULT", "CN=app,O=x", "=CN=app,O=x"},
	{"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "CN=app,OU=ServiceUsers,O=x", "=app"},
	{"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/", "CN=app,OU=Users,O=x", "error"},
	{"RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, DEFAULT", "CN=App,OU=Users,O=x", "=CN=App,OU=Users,O=x"},
	{"RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L , RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U", "CN=Duke,OU=SME,O=x", "=duke@sme"},
	{"RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L , RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U", "O=x,cn=duke", "=DUKE"},
	{`RULE:^CN=((\\, *|\w)+)(,.*|$)/$1/,DEFAULT`, `CN=Tkac\, Adam,OU=ITZ`, `=Tkac\, Adam`},
	{`RULE:^CN=(\w+)$/a\/b\$$1/`, "CN=x", "=a/b$x"},
	{"RULE:^CN=([^,]+).*$/$12-$01-$3/", "CN=x,O=y", "=x2-x-$3"},
	{"RULE:^CN=(?<user>[^,]+).*$/${user}/", "CN=x,O=y", "=x"},
	{"RULE:^CN=.*$/$1/", "CN=x", "error"},
	{"RULE:^CN=(.*)$/$/", "CN=x", "error"},
	{"RULE:^CN=(.*)$/${none}/", "CN=x", "error"},
	{"RULE:.*/x/", "CN=x", "=xx"}, // the pattern also matches the empty text at the end
	{"RULE:(.*)/$1/L", "CN=X", "=cn=x"},
	// Kafka uses a rule only if the pattern matches the whole name. Kafka then searches the name for the pattern
	// again, and replaces each match. Here this is only "CN=", because .*? matches as little as possible.
	{"RULE:CN=(.*?)/$1/", "CN=x,OU=CN=y", "=x,OU=y"},
	{"RULE:^CN=(.*)$/$1/U", "CN=Groß", "=GROSS"},
	{"RULE:^CN=(.*)$/$1/L", "CN=ADMİN ΟΔΥΣΣΕΥΣ", "=admi̇n οδυσσευς"},
	{"RULE:(?i)^cn=(.*)$/$1/", "CN=x", "=x"},
	{"RULE:(?i)^cn=kim$/admin/", "CN=\u212aim", "error"},
	{"RULE:^CN=(.*)$/$1/", "CN=a\nb", "error"},
	{"default", "CN=x", "error"},
	{"DEFAULT/L", "CN=x", "error"},
	{"RULE:^CN=(.*)$/$1", "CN=x", "error"},
	{"RULE:^CN=(.*)$/$1/L/U", "CN=x", "error"},
	{"RULE:^CN=(.*$/$1/", "CN=x", "error"},
	{", ,", "CN=x", "error"},
}

func mapName(rules, name string) (string, error) {
	parsed, err := parseRules(rules)
	if err != nil {
		return "error", err
	}
	user, err := parsed.user(name)
	if err != nil {
		return "error", err
	}
	return "=" + user, nil
}

func TestRulesFindSameUserAsKafka(t *testing.T) {
	for _, m := range mappings {
		if got, err := mapName(m.rules, m.name); got != m.user {
			t.Errorf("user of %q by the rules %q = %q (%v), want %q", m.name, m.rules, got, err, m.user)
		}
	}
}

func TestRulesRefusePatternsThatJavaUnderstandsDifferently(t *testing.T) {
	for pattern, want := range map[string]string{
		`CN=(?!admin).*`: "no lookaround", `(a)\1`: "backreference", `a*+`: "possessive", `[a-z&&[^b]]`: "class in a class", `[[:alpha:]]+`: "class in a class",
		`(a*)+`: "repeating a group", `(?U)a+`: "flag U", `\v`: `\v`, `\Qa`: `\E`, `\p{Alpha}`: "RE2",
	} {
		if _, err := parseRules("RULE:" + pattern + "/x/"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error for the pattern %s = %v, want one with %q", pattern, err, want)
		}
	}
	for _, pattern := range []string{`[^]a]`, `[\[&]`, `\[\[`, `\Q[[\E`, `(a+)*`, `CN=(?:x)`} {
		if _, err := parseRules("RULE:" + pattern + "/x/"); err != nil {
			t.Errorf("error for the pattern %s = %v, want none", pattern, err)
		}
	}
}

// randomMapping returns a random rule and a random name. The rule often matches the name.
func randomMapping(r *rand.Rand) (rules, name string) {
	pick := func(most int, from ...string) string {
		var b strings.Builder
		for range r.IntN(most + 1) {
			b.WriteString(from[r.IntN(len(from))])
		}
		return b.String()
	}
	var pattern strings.Builder
	for range 1 + r.IntN(4) {
		pattern.WriteString(pick(1, "a", "b", "CN=", ",", ".", "[^,]", "[a-c]", `\w`, `\d`, "^", "$", `\/`, `\s`, "(?:a)", "(a|b)", "(b)?", "[,=]"))
		pattern.WriteString(pick(1, "*", "+", "?", "*?", "+?"))
		pattern.WriteString(pick(1, ".*", ".+", "(.*)", "(.*?)", "([^,]+)", "(a*)"))
	}
	return "RULE:" + pattern.String() + "/" + pick(2, "$1", "$2", "$0", "$12", "$01", "x", "@", `\$`, `\/`) + "/" + pick(1, "L", "U"),
		pick(5, "a", "b", "c", "CN=", ",", "A", " ", "1", "/")
}

// isOldText reports whether a subject has text of type T61String (20) or BMPString, which Java 17 reads in a wrong encoding.
func isOldText(subject []attributesSET) bool {
	return slices.ContainsFunc(subject, func(set attributesSET) bool {
		return slices.ContainsFunc(set, func(a attribute) bool { return a.Value.Tag == 20 || a.Value.Tag == asn1.TagBMPString })
	})
}

func TestNamesAndUsersAreSameAsInJavaAndKafka(t *testing.T) {
	requireJava(t)
	var questions, ours, about []string
	ask := func(answer, what string, parts ...string) {
		for i, part := range parts {
			parts[i] = hex.EncodeToString([]byte(part))
		}
		questions, ours, about = append(questions, strings.Join(parts, " ")), append(ours, answer), append(about, what)
	}
	for _, n := range names {
		if !isOldText(n.subject) {
			ask("="+n.java, "name", string(encodeSubject(t, n.subject)))
		}
	}
	for _, m := range mappings {
		ask(m.user, fmt.Sprintf("user of %q by %q", m.name, m.rules), m.rules, m.name)
	}
	seed := rand.Uint64()
	r := rand.New(rand.NewPCG(seed, 0))
	matched := 0
	for range 2000 {
		rules, name := randomMapping(r)
		if strings.Count(rules, "$2") > 1 {
			continue // Kafka fails if a replacement refers twice to groups that the pattern lacks
		}
		user, err := mapName(rules, name)
		if err != nil && !strings.Contains(err.Error(), "no rule of") {
			continue // Troupe does not support the rule, or the rule is invalid
		}
		if err == nil {
			matched++
		}
		ask(user, fmt.Sprintf("user of %q by %q (seed %d)", name, rules, seed), rules, name)
	}
	for i, theirs := range askJava(t, questions) {
		if ours[i] != theirs {
			t.Errorf("%s: Troupe gives %q, Java %q", about[i], ours[i], theirs)
		}
	}
	if matched < 100 {
		t.Errorf("random rules that match = %d, want at least 100", matched)
	}
}
