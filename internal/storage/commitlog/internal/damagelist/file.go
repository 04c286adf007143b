package damagelist

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

// damageVersion is the version of the file "damage"; see the FORMAT.md of package commitlog.
const damageVersion = 1

type storedDamage struct {
	Version    int           `json:"version"`
	Ranges     []storedRange `json:"ranges,omitempty"`
	Accepted   [][2]int64    `json:"accepted,omitempty"`
	Unverified [][2]int64    `json:"unverified,omitempty"`
	StaleFrom  *int64        `json:"staleFrom,omitempty"`
}

type storedRange struct {
	From     int64  `json:"from"`
	To       int64  `json:"to"`
	Kind     Kind   `json:"kind"`
	File     string `json:"file"`
	Cause    string `json:"cause"`
	SinceMs  int64  `json:"sinceMs"`
	Presumed bool   `json:"presumed"`
	Reported bool   `json:"reported"`

	KeptFile  string `json:"keptFile,omitempty"`
	KeptBytes int64  `json:"keptBytes,omitempty"`
	KeptBound int64  `json:"keptBound,omitempty"`

	MissingBytes  int64 `json:"missingBytes,omitempty"`
	EpochsUnknown bool  `json:"epochsUnknown,omitempty"`
}

// Encode returns the content of the file: a line of JSON and a line with its CRC.
func (d *List) Encode() []byte {
	s := storedDamage{Version: damageVersion}
	for _, r := range d.Ranges {
		s.Ranges = append(s.Ranges, storedRange{
			r.From, r.To, r.Kind, r.File, r.Cause, r.Since.UnixMilli(), r.Presumed, r.Reported, r.KeptFile, r.KeptBytes, r.KeptBound,
			r.MissingBytes, r.EpochsUnknown,
		})
	}
	for _, a := range d.Accepted {
		s.Accepted = append(s.Accepted, [2]int64{a.From, a.To})
	}
	for _, u := range d.Unverified {
		s.Unverified = append(s.Unverified, [2]int64{u.From, u.To})
	}
	if d.Stale {
		s.StaleFrom = &d.StaleFrom
	}
	line, _ := json.Marshal(s) // cannot fail: s has only numbers and strings
	return fileformat.WithChecksum(line)
}

// Parse parses what Encode returns.
func Parse(data []byte) (*List, error) {
	line, ok := fileformat.CheckedLine(data)
	if !ok {
		return nil, errors.New("its checksum does not match")
	}
	var s storedDamage
	if err := json.Unmarshal(line, &s); err != nil {
		return nil, err
	}
	if s.Version != damageVersion {
		return nil, fmt.Errorf("unknown version %d", s.Version)
	}
	d, next := &List{}, int64(0)
	for _, r := range s.Ranges {
		if r.From < next || r.To <= r.From {
			return nil, fmt.Errorf("offsets %d to %d are out of order", r.From, r.To)
		}
		next = r.To
		if r.Kind == "start" { // of releases up to 1.1.0: the records are there, and may have been deleted
			continue
		}
		if r.Kind == "resync" { // of release 1.0.0: the records are there, but may differ from the other replicas'
			r.Kind = Mismatch
		}
		d.Ranges = append(d.Ranges, Range{
			Damage: Damage{From: r.From, To: r.To, File: r.File, Cause: r.Cause, Since: time.UnixMilli(r.SinceMs), KeptFile: r.KeptFile},
			Kind:   r.Kind, Presumed: r.Presumed, Reported: r.Reported, KeptBytes: r.KeptBytes, KeptBound: r.KeptBound,
			MissingBytes: r.MissingBytes, EpochsUnknown: r.EpochsUnknown,
		})
	}
	for _, a := range s.Accepted {
		d.Accepted = append(d.Accepted, Span{a[0], a[1]})
	}
	for _, u := range s.Unverified {
		d.AddUnverified(Span{u[0], u[1]})
	}
	if s.StaleFrom != nil {
		d.Stale, d.StaleFrom = true, *s.StaleFrom
	}
	return d, nil
}
