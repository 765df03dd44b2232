package manual

import (
	"regexp"
	"slices"
	"strings"
)

// varying lists the values that differ between runs, each with its replacement.
var varying = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`), "<uuid>"},
	{regexp.MustCompile(`\b[0-9a-f]{16,}\b`), "<id>"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:?\d\d| [+-]\d{4} \w+)?`), "<time>"},
	{regexp.MustCompile(`\b\d+\.\d+(µs|ms|s)\b`), "<duration>"},
	{regexp.MustCompile(`(?i)(\b(?:create|modify|last)?(?:index|revision)[": =]+)\d+`), "$1<index>"},
	{regexp.MustCompile(`^((?:---|\+\+\+) \S+@)\d+`), "$1<index>"},
}

var number = regexp.MustCompile(`^\d+$`)

// normalize removes the differences that the package comment allows. Each line of the result ends with a newline.
func normalize(output string) string {
	var result strings.Builder
	indexColumn := -1
	for line := range strings.Lines(output) {
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if indexColumn < 0 {
			indexColumn = slices.IndexFunc(fields, func(heading string) bool { return heading == "Index" || heading == "Revision" })
		} else if indexColumn < len(fields) {
			fields[indexColumn] = number.ReplaceAllString(fields[indexColumn], "<index>")
		}
		line = strings.Join(fields, " ")
		for _, v := range varying {
			line = v.pattern.ReplaceAllString(line, v.replacement)
		}
		result.WriteString(line + "\n")
	}
	return result.String()
}

// matches reports whether a command printed the output that the page shows.
func matches(shown, printed string) bool {
	var pattern strings.Builder
	for line := range strings.Lines(normalize(shown)) {
		if line == "...\n" {
			pattern.WriteString(`(?:.*\n)*`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, `.*`))
		}
	}
	return regexp.MustCompile("^" + pattern.String() + "$").MatchString(normalize(printed))
}

var (
	quotedText = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	// readCommand matches the commands that change nothing. For curl, isRead also checks the options.
	readCommand = regexp.MustCompile(`^(\w+=\S* )*(curl|dig|cat|grep|jq|sort|head|tail|cut|(bin/)?lictor (members|catalog|cluster status|health history|troubleshoot|` +
		`kv (get|list|search|diff|history)|acl \S+ (read|list)|operator (raft list-peers|server-checks|autopilot state)))( |$)`)
	curlMethod = regexp.MustCompile(` (-[a-zA-Z]*[XTF]|--(request|upload-file|form|json))`)
	curlData   = regexp.MustCompile(` (-[a-zA-Z]*d|--data)`)
	curlGet    = regexp.MustCompile(` -[a-zA-Z]*G`)
)

// isRead reports whether command is a pipeline that is known to change nothing, so that it is safe to repeat.
func isRead(command string) bool {
	if strings.Contains(command, "$(") || strings.Contains(command, "`") {
		return false
	}
	command = strings.ReplaceAll(quotedText.ReplaceAllString(command, "TEXT"), "\\\n", " ")
	for part := range strings.SplitSeq(command, "|") {
		part = strings.TrimSpace(part)
		if !readCommand.MatchString(part) || strings.ContainsAny(part, ";&>\n") {
			return false
		}
		sendsBody := curlData.MatchString(part) && !curlGet.MatchString(part)
		if strings.Contains(part, "curl ") && (sendsBody || curlMethod.MatchString(part)) {
			return false
		}
	}
	return true
}
