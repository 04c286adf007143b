package tier

// Step is one action of a Job. A step that writes a record ends when the broker has read the record
// back from MetadataTopic.
type Step int8

// The steps of uploads and deletions.
const (
	Verify Step = iota // open the local segment and check every batch
	RecordCopyStarted
	Store   // write the objects
	Confirm // check that the store has them
	RecordCopyFinished
	CheckObjects       // check that the store has a finished segment, before another is deleted in its favour
	RepeatCopyFinished // make Kafka's brokers index a finished segment again, and other replicas check it
	RecordDeleteStarted
	DeleteObjects
	RecordDeleteFinished
)

// Job is an upload or a deletion. The shell runs the steps in order, asks Segments.Allows before
// each, and drops the job when a step fails or is not allowed.
type Job struct {
	Segment Segment
	Steps   []Step
}

// Upload returns the job that uploads a segment. Every attempt needs a new segment id.
func Upload(s Segment) Job {
	return Job{s, []Step{Verify, RecordCopyStarted, Store, Confirm, RecordCopyFinished}}
}

// Deletion returns the job that deletes a segment, or completes its deletion.
func Deletion(s Segment) Job {
	if s.State == DeleteStarted {
		return Job{s, []Step{DeleteObjects, RecordDeleteFinished}}
	}
	return Job{s, []Step{RecordDeleteStarted, DeleteObjects, RecordDeleteFinished}}
}

// DeleteAll returns the jobs that delete every segment, for a topic that is no longer tiered. The
// shell then reads the topic's config before each job, and stops unless it asks for the deletion. So
// each segment is older than such a request.
func (s *Segments) DeleteAll() (jobs []Job) {
	for segment := range s.All() {
		jobs = append(jobs, Deletion(segment))
	}
	return jobs
}

// Record returns the record that a step writes, if it writes one.
func (j Job) Record(step Step, p Partition, broker int32, now int64) (Record, bool) {
	r := Record{UpdateSegment, p, j.Segment}
	r.Segment.Broker, r.Segment.Time = broker, now
	switch step {
	case RecordCopyStarted:
		r.Kind, r.Segment.State = AddSegment, CopyStarted
	case RecordCopyFinished, RepeatCopyFinished:
		r.Segment.State = CopyFinished
	case RecordDeleteStarted:
		r.Segment.State = DeleteStarted
	case RecordDeleteFinished:
		r.Segment.State = DeleteFinished
	default:
		return Record{}, false
	}
	return r, true
}

// Allows tells whether a step of a job may run now. Only the steps of an upload use h.
func (s *Segments) Allows(j Job, step Step, h History) bool {
	e := s.byID[j.Segment.ID]
	switch step {
	case Verify, RecordCopyStarted, Store, Confirm, RecordCopyFinished:
		// An upload is pointless once the log is truncated or another leader's upload has finished.
		p := h.Usable(j.Segment)
		started := step <= RecordCopyStarted || e != nil && e.State == CopyStarted
		return started && p.Whole() && s.coveredUntil(h, p.From, p.Until) < p.Until
	case CheckObjects:
		return e != nil && e.State == CopyFinished && e.fault == nil
	case RepeatCopyFinished, RecordDeleteStarted:
		// The decision was made for the state that the segment had then.
		return e != nil && e.State == j.Segment.State
	default:
		return e != nil && e.State == DeleteStarted
	}
}
