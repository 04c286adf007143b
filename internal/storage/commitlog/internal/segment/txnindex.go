package segment

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/logdir"
)

// MaxAbortedBytes bounds the size of a transaction index that is read.
const MaxAbortedBytes = 1 << 30

// ParseAborted parses the .txnindex of the segment at base. file names it in errors.
func ParseAborted(file string, data []byte, base int64) ([]fileformat.AbortedTxn, error) {
	list, err := fileformat.ParseTxnIndex(data, base)
	return list, fileformat.CorruptionIn(file, err)
}

// AbortedList returns the entries of the segment's transaction index, loading them on first use.
func (s *Segment) AbortedList() ([]fileformat.AbortedTxn, error) {
	if p := s.Aborted.Load(); p != nil {
		return *p, nil
	}
	path := s.Files.PathOf(fileformat.FileName(s.Base, fileformat.TxnIndexSuffix))
	data, err := logdir.ReadFile(s.Files.FS, path, MaxAbortedBytes)
	if err != nil {
		return nil, err
	}
	list, err := ParseAborted(path, data, s.Base)
	if err != nil {
		return nil, err
	}
	s.Aborted.CompareAndSwap(nil, &list)
	// Return the stored list, not the one just read: a concurrent call may have loaded it first,
	// and the file may have been deleted before this call read it.
	return *s.Aborted.Load(), nil
}

// AddAborted appends an entry to the transaction index. The write need not be atomic: if a crash
// tears the entry, recovery reads its marker and writes it again.
func (s *Segment) AddAborted(a fileformat.AbortedTxn) error {
	list, err := s.AbortedList()
	if err != nil {
		return err
	}
	list = append(list, a) // no copy: readers use only the length that they loaded
	if err := s.writeAborted(a.Encode(), int64(len(list)-1)*fileformat.AbortedTxnBytes); err != nil {
		return err
	}
	s.Aborted.Store(&list)
	return nil
}

// truncateAborted drops the entries of markers at or after offset.
func (s *Segment) truncateAborted(offset int64) error {
	list, err := s.AbortedList()
	if err != nil {
		return err
	}
	keep := len(list)
	for keep > 0 && list[keep-1].Last >= offset {
		keep--
	}
	if keep == len(list) {
		return nil
	}
	// Limit the capacity, so that the next append copies the slice instead of overwriting an entry
	// that a reader still uses.
	list = list[:keep:keep]
	if err := s.ReplaceAborted(list); err != nil {
		return err
	}
	s.Aborted.Store(&list)
	return nil
}

// writeAborted truncates the file to size bytes and appends data.
func (s *Segment) writeAborted(data []byte, size int64) error {
	f, err := s.Files.FS.OpenFile(s.Files.PathOf(fileformat.FileName(s.Base, fileformat.TxnIndexSuffix)), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if f.Size() != size {
		err = f.Truncate(size)
	}
	if err == nil && len(data) > 0 {
		err = f.Append(data)
	}
	s.unsyncedAborted.Store(true)
	return errors.Join(err, f.Close())
}

// syncAborted makes the entries durable.
func (s *Segment) syncAborted() error {
	if !s.unsyncedAborted.Swap(false) {
		return nil
	}
	f, err := s.Files.FS.OpenFile(s.Files.PathOf(fileformat.FileName(s.Base, fileformat.TxnIndexSuffix)), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// ReplaceAborted replaces the file's content with list, or removes the file if list is empty.
func (s *Segment) ReplaceAborted(list []fileformat.AbortedTxn) error {
	path := s.Files.PathOf(fileformat.FileName(s.Base, fileformat.TxnIndexSuffix))
	if len(list) == 0 {
		err := s.Files.FS.Remove(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	data := make([]byte, 0, len(list)*fileformat.AbortedTxnBytes)
	for _, a := range list {
		data = append(data, a.Encode()...)
	}
	return logdir.ReplaceFile(s.Files.FS, filepath.Dir(path), filepath.Base(path), data)
}
