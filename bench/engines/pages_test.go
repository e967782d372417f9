package engines

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// The pages from which the checks take their commands.
const (
	readmePage    = "../../README.md"
	operatingPage = "../../cmd/manual/OPERATING.md"
	testingPage   = "../../cmd/manual/TESTING.md"
)

// code matches a block of code, or code within a line.
var code = regexp.MustCompile("(?ms)^ *```\\w*\n(.*?)^ *```$|`([^`\n]+)`")

// fromPage returns the code of a page that has the words: a whole block, or code within a line. It ends the test unless there is
// exactly one such text, so that a change of the page cannot make the check run other commands unnoticed.
func (sh *shell) fromPage(page, words string) string {
	sh.t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		sh.t.Fatal(err)
	}
	var found []string
	for _, match := range code.FindAllStringSubmatch(string(content), -1) {
		text := strings.TrimSpace(match[1] + match[2])
		if strings.Contains(text, words) && !slices.Contains(found, text) {
			found = append(found, text)
		}
	}
	if len(found) != 1 {
		sh.t.Fatalf("code with %q in %s = %q, want one", words, page, found)
	}
	return found[0]
}
