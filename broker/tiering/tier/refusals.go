package tier

// Refusals counts the uploads in a row whose objects the store did not take. Each adds three records
// to MetadataTopic, so after two the leader first tries whether the store takes the segment at all.
type Refusals struct {
	count int
	last  ID
}

// Note records whether the Store step of an upload succeeded.
func (r *Refusals) Note(id ID, stored bool) {
	r.count, r.last = r.count+1, id
	if stored {
		*r = Refusals{}
	}
}

// Trial returns the id under which the next segment must be stored before its upload is recorded.
// That id's upload was given up, so nothing reads its objects, and a sweep deletes what is left.
func (r *Refusals) Trial() (ID, bool) { return r.last, r.count >= 2 }
