package clients

import "barnabas/internal/protocol/extension"

// hints has the causes that may show a mistake without being a problem for certain. Java's clients
// and librdkafka stop for good when they are fenced, so a shared id may cause only one error; but so
// does a deployment that starts the new instance before it stops the old one.
var hints = map[extension.Cause]struct {
	rule         Rule
	text, advice string
}{
	extension.InstanceFenced: {
		rule:   Fenced,
		text:   "was fenced, because another member of group {name} has the same group.instance.id (FENCED_INSTANCE_ID)",
		advice: "give each consumer its own group.instance.id, and restart the one that was fenced; ignore this if a new instance replaced it",
	},
	extension.ProducerFenced: {
		rule: Fenced,
		text: "was fenced as transactional id {name} (PRODUCER_FENCED, INVALID_PRODUCER_EPOCH)",
		advice: "give each running producer its own transactional.id; if there is only one, a transaction took longer than transaction.timeout.ms. " +
			"Ignore this if a new instance replaced it",
	},
	extension.Rejoined: {
		rule: MaybeTooSlow,
		text: "left group {name} and joined again without a restart, as a consumer does that exceeds its max.poll.interval.ms of {value}",
	},
}

// rhythmEvents is how many events show their interval, and so whether they have stopped. A hint with
// fewer stays, since the instance that goes on working often has the same client id.
const rhythmEvents = 3

func (c *Client) addHint(r *extension.Refusal) {
	hint, known := hints[r.Cause]
	if !known || !r.Last.Within(extension.EpisodeGap) {
		return
	}
	text := fillIn(hint.text, r) + ": " + timesText(&r.Episode)
	c.Hints = append(c.Hints, Problem{Rule: hint.rule, Text: text, Size: float64(r.Count), Advice: hint.advice, Refusal: r})
}
