package interop

import (
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// These patterns match the parts of the output that may differ from a recorded transcript.

var (
	// Times and random values.
	topicIDs        = regexp.MustCompile(`(TopicId: |"topic_id":"|"id":")[A-Za-z0-9_-]{22}`)
	timestampFields = regexp.MustCompile(`"timestamp":"[0-9]+"`)
	endpoints       = regexp.MustCompile(`127\.0\.0\.1:[0-9]+`)
	ports           = regexp.MustCompile(`"port":[0-9]+`)
	// Kafka 2.8.2 prints a Java array's address in one message.
	javaArrays  = regexp.MustCompile(`\[I@[0-9a-f]+|\[3\]$`)
	epochs      = regexp.MustCompile(`"controller_epoch":\d+`)
	elected     = regexp.MustCompile(`"brokerid":\d+`)
	directory   = regexp.MustCompile(`"logDir":"[^"]*"`)
	changeNo    = regexp.MustCompile(`^/config/changes/config_change_\d+`)
	logged      = regexp.MustCompile(`(?m)^\[\d{4}-\d\d-\d\d [^]]*\] ERROR .*\n \(.*\)\n`)
	stackFrames = regexp.MustCompile(`(?m)^\s+(at |\.\.\. \d+ ).*\n?`)
	causes      = regexp.MustCompile(`(?s)Caused by: com\.fasterxml.*`)
)

// maskVaryingText takes out what differs from run to run.
func maskVaryingText(text string) string {
	text = topicIDs.ReplaceAllString(text, "${1}ID")
	text = timestampFields.ReplaceAllString(text, `"timestamp":"T"`)
	text = endpoints.ReplaceAllString(text, "127.0.0.1:PORT")
	text = ports.ReplaceAllString(text, `"port":PORT`)
	text = directory.ReplaceAllString(text, `"logDir":"DIR"`)
	return javaArrays.ReplaceAllString(text, "ARRAY")
}

var describedTopic = regexp.MustCompile(`^\t?Topic: __consumer_offsets\t`)

// maskKnownStdoutDiffs removes intended differences from standard output. Kafka's tools print in
// the order of Java maps, so blocks of lines are sorted.
func (s *replay) maskKnownStdoutDiffs(step, text string) string {
	if step == "groups-reset-dry" || step == "groups-reset-shift" {
		// Kafka 3.9.1 omits the newline after these rows.
		text = nextRow.ReplaceAllString(text, "\ng1 orders")
	}
	if step == "groups-delete-offsets" {
		// Kafka 3.9.1 omits the newline after these rows too.
		text = nextStatus.ReplaceAllString(text, "\norders $1")
	}
	if step == "configs-describe-topic-all" {
		// Tombstones stay for 7 days by default, where Kafka keeps them for one.
		text = strings.ReplaceAll(text, "delete.retention.ms=86400000", "delete.retention.ms=604800000")
	}
	// Remove Java stack frames and the JSON library's causes, which our errors do not have.
	text = stackFrames.ReplaceAllString(causes.ReplaceAllString(text, ""), "")
	var blocks []string
	for _, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		line = maskVaryingText(line)
		switch {
		case line == "__consumer_offsets" || describedTopic.MatchString(line):
			continue // this topic's replica placement is random
		case strings.HasPrefix(step, "groups-"):
			if line = normalizeGroupLine(line); step == "groups-describe-members" && strings.HasPrefix(line, "GROUP CONSUMER-ID") {
				continue // Kafka 3.9.1 prints this heading even if no rows follow
			}
		case step == "console-consume" && line == "":
			continue
		case step == "configs-describe-topic-all" && s.version == "2.8.2":
			// Barnabas topics have the configs of Kafka 3.9 at any inter-broker protocol version. A
			// config that has had no effect since 3.0 has the value that 3.9 shows.
			if key, _, _ := strings.Cut(strings.TrimSpace(line), "="); slices.Contains(newerKeys, key) {
				continue
			}
		case strings.HasPrefix(line, "Valid replica already elected for partitions"):
			line = "Valid replica already elected" // 2.8.2 omits the partitions; we name them
		case strings.HasPrefix(line, "Created preferred replica election path with "):
			line = sortListAfter(line, "with ", ",")
		case strings.HasPrefix(line, "Successfully started preferred replica election for partitions "):
			line = sortListAfter(strings.TrimSuffix(line, ")"), "(", ", ")
		case strings.HasPrefix(line, "Successfully completed leader election"):
			line = sortListAfter(line, "partitions ", ", ")
		case strings.HasPrefix(line, `{"`) && step == "log-dirs":
			// Log sizes depend on how the producer happened to batch the records.
			line = sizes.ReplaceAllString(line, `"size":N`)
		}
		if strings.HasPrefix(line, "\t") && len(blocks) > 0 && strings.HasPrefix(blocks[len(blocks)-1], "Topic:") {
			blocks[len(blocks)-1] += "\n" + line
		} else {
			blocks = append(blocks, line)
		}
	}
	if step == "reassign-generate" { // Kafka's proposal is random; ours has its own tests
		if at := slices.Index(blocks, "Proposed partition reassignment configuration"); at >= 0 {
			blocks = blocks[:at+1]
		}
	}
	sort.Strings(blocks)
	return strings.Join(blocks, "\n")
}

var (
	sizes     = regexp.MustCompile(`"size":\d+`)
	newerKeys = []string{"compression.gzip.level", "compression.lz4.level", "compression.zstd.level", "local.retention.bytes", "local.retention.ms", "message.timestamp.after.max.ms",
		"message.timestamp.before.max.ms", "remote.log.copy.disable", "remote.log.delete.on.disable", "remote.storage.enable", "message.format.version"}
)

var (
	memberIDs    = regexp.MustCompile(`(consumer-g1-1|console-consumer|kgo)-[0-9a-f-]{36}`)
	coordinators = regexp.MustCompile(`127\.0\.0\.1:PORT \(\d\)`)
	strategies   = regexp.MustCompile(`\b(range|cooperative-sticky)\b`)
	blanks       = regexp.MustCompile(` {2,}`)
	nextStatus   = regexp.MustCompile(` +orders +(\d)`)
	nextRow      = regexp.MustCompile(` +g1 +orders`)
)

// normalizeGroupLine normalizes a line about a group: member and client ids, column widths (which have their
// own tests), the coordinator, and the line ends that 3.9.1 omits.
func normalizeGroupLine(line string) string {
	line = memberIDs.ReplaceAllString(line, "MEMBER")
	line = strings.NewReplacer("consumer-g1-1", "CLIENT", "console-consumer", "CLIENT", "kgo", "CLIENT").Replace(line)
	// Mask the assignor, because our consumer has a different default.
	line = strategies.ReplaceAllString(line, "STRATEGY")
	line = strings.ReplaceAll(line, " orders(", " (") // Kafka 3.9.1 omits the topic name from an assignment.
	line = coordinators.ReplaceAllString(blanks.ReplaceAllString(line, " "), "COORDINATOR")
	return strings.TrimRight(line, " ")
}

// sortListAfter sorts the list that follows a word in a line, and drops the partitions of
// __consumer_offsets.
func sortListAfter(line, word, separator string) string {
	head, list, _ := strings.Cut(line, word)
	items := slices.DeleteFunc(strings.Split(list, separator), func(item string) bool { return strings.HasPrefix(item, "__consumer_offsets-") })
	sort.Strings(items)
	return head + word + strings.Join(items, separator)
}

// planSummary is what only our kafka-reassign-partitions says about a plan.
var planSummary = regexp.MustCompile(`(?s)The proposal: .*?\nTo copy: [^\n]*\n?`)

// slowNotice is what our tools say while they wait, as they may on a busy machine.
var slowNotice = regexp.MustCompile(`(?m)^\[[^]]*\] WARN Waiting .*\n`)

// maskKnownStderrDiffs removes intended differences from standard error.
func maskKnownStderrDiffs(text string) string {
	text = stackFrames.ReplaceAllString(text, "")
	if before, _, ok := strings.Cut(text, "\nOption "); ok {
		text = before // Barnabas's help text is worded differently
	}
	// Barnabas returns the error messages of 3.9.
	text = strings.ReplaceAll(text, "Invalid config value for resource ConfigResource(type=BROKER, name='1'): Cannot update", "Cannot update")
	// Remove logged errors. The recordings lack them, because Kafka's tools had no logging config.
	text = logged.ReplaceAllString(text, "")
	text = slowNotice.ReplaceAllString(text, "")
	text = planSummary.ReplaceAllString(text, "")
	var lines []string
	for _, line := range strings.Split(maskVaryingText(text), "\n") {
		if strings.HasPrefix(line, "No reassignment needed") {
			continue // in place of the summary
		}
		if strings.HasPrefix(line, "WARN: No action will be performed") {
			continue // this warning was left out when the transcripts were recorded
		}
		lines = append(lines, strings.TrimRight(line, " "))
	}
	return strings.TrimRight(strings.Join(lines, "\n"), "\n")
}

// maskKnownZnodeDiffs removes intended differences from the tree.
func maskKnownZnodeDiffs(text string) string {
	var lines []string
	for _, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		line = maskVaryingText(line)
		node, _, _ := strings.Cut(line, "\t")
		switch {
		case strings.Contains(node, "/__consumer_offsets"):
			continue // this topic's replica placement is random
		case node == "/controller":
			// Barnabas always writes this znode in Kafka 3.9's format, and the elected broker is
			// random.
			line = strings.Replace(strings.Replace(line, `"version":2`, `"version":1`, 1), `,"kraftControllerEpoch":-1`, "", 1)
			line = elected.ReplaceAllString(line, `"brokerid":B`)
		case node == "/controller_epoch":
			// The controller epoch grows if the stopped broker happens to be the controller.
			line = node
		case node == "/latest_producer_id_block":
			// Kafka 2.8 takes a producer id block at each start, and Barnabas on first use.
			line = node
		case changeNo.MatchString(node):
			// Mask the sequence number: each broker writes its own notification, in random order.
			line = changeNo.ReplaceAllString(line, "/config/changes/N")
		case strings.HasPrefix(node, "/config/users/") && strings.Contains(line, "SCRAM"):
			line = node
		case strings.HasPrefix(node, "/config/"):
			line = sortedConfigs(line)
		}
		lines = append(lines, epochs.ReplaceAllString(line, `"controller_epoch":E`))
	}
	return strings.Join(lines, "\n")
}

// reassignedTopicVersion is the version of the reassigned topic's znode. Barnabas writes that znode
// once for a batch of partitions, and Kafka once for each partition.
var reassignedTopicVersion = regexp.MustCompile(`(?m)^(/brokers/topics/orders\t\w+\tv)\d+`)

var stateEpochs = regexp.MustCompile(`(/state\t\w+\tv)(\d+)(\t.*"leader_epoch":)(\d+)`)

// maskRaisedEpochs allows for the leader epochs that Barnabas adds when a follower starts (see
// docs/compatibility.md). Each raises the znode's version too, so their difference is compared.
func maskRaisedEpochs(text string) string {
	return stateEpochs.ReplaceAllStringFunc(text, func(line string) string {
		m := stateEpochs.FindStringSubmatch(line)
		version, _ := strconv.Atoi(m[2]) // it has only digits
		epoch, _ := strconv.Atoi(m[4])
		return m[1] + "N+" + strconv.Itoa(version-epoch) + m[3] + "N"
	})
}

var configObject = regexp.MustCompile(`"config":\{(.*)\}\}$`)

// sortedConfigs sorts the configs in a znode, which Kafka writes in hash order.
func sortedConfigs(line string) string {
	m := configObject.FindStringSubmatch(line)
	if m == nil || m[1] == "" {
		return line
	}
	items := strings.Split(m[1], `","`)
	for i := range items {
		items[i] = strings.Trim(items[i], `"`)
	}
	sort.Strings(items)
	return strings.Replace(line, m[1], strings.Join(items, ` `), 1)
}

// treeDifferences compares two znode dumps. The dump "znodes-fresh" was recorded while Kafka's
// brokers were still starting, so it may lack some znodes.
func treeDifferences(step, want, got string) []string {
	diff := differences(want, got)
	if step == "znodes-fresh" {
		diff = slices.DeleteFunc(diff, func(d string) bool {
			return regexp.MustCompile(`^surplus: /(controller|controller_epoch|feature|brokers/ids/\d)(\t|$)`).MatchString(d)
		})
	}
	return diff
}
