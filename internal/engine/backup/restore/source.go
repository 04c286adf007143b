// Package restore makes a restore point the source of a mirror. The mirror's coordinator then creates the
// topics, sets the groups' offsets and promotes, as it does for another cluster.
package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"barnabas/broker/acl"
	"barnabas/internal/base/topiccopy"
	"barnabas/internal/engine/backup/backupstore"
	"barnabas/internal/engine/mirror"
	"barnabas/internal/mirrors"
)

// Source is a restore point with its topics under their new names. It implements mirror.Source.
type Source struct {
	point  *backupstore.Point
	backup mirrors.Backup
	topics map[string]*backupstore.Topic
	names  map[string]string // new by old
}

// ReadSource reads the point that a mirror names.
func ReadSource(ctx context.Context, store *backupstore.Store, b mirrors.Backup) (*Source, error) {
	var name backupstore.PointName
	if err := name.UnmarshalText([]byte(b.Point)); err != nil {
		return nil, err
	}
	point, err := store.Point(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store, err)
	}
	return NewSource(point, b), nil
}

// NewSource applies the names. A renamed topic hides the point's topic of its new name.
func NewSource(point *backupstore.Point, b mirrors.Backup) *Source {
	s := &Source{point: point, backup: b, topics: map[string]*backupstore.Topic{}, names: map[string]string{}}
	for i := range point.Topics {
		t := &point.Topics[i]
		if name, renamed := b.Renames[t.Name]; renamed {
			s.topics[name] = t
		} else if s.topics[t.Name] == nil {
			s.topics[t.Name] = t
		}
	}
	for name, t := range s.topics {
		s.names[t.Name] = name
	}
	return s
}

// ClusterID has the point's time, so it differs for another backup in the same place.
func (s *Source) ClusterID() string { return s.backup.ClusterID() }

func (s *Source) Metadata(bool) (*mirror.SourceMetadata, error) {
	m := &mirror.SourceMetadata{ClusterID: s.ClusterID(), Topics: map[string]mirror.SourceTopic{}}
	for name, t := range s.topics {
		m.Topics[name] = mirror.SourceTopic{ID: t.ID, Partitions: len(t.Partitions), Replicas: t.Replicas, Epoch: t.Epoch}
	}
	return m, nil
}

func (s *Source) Configs(topics []string) (map[string]mirror.SourceConfigs, error) {
	all := map[string]mirror.SourceConfigs{}
	for _, name := range topics {
		t := s.topics[name]
		if t == nil {
			continue
		}
		c := mirror.SourceConfigs{Values: map[string]string{}, Overrides: map[string]bool{}, Initial: map[string]string{}}
		maps.Copy(c.Values, t.Defaults)
		for key, value := range t.Configs {
			c.Values[key], c.Overrides[key] = value, true
			if topiccopy.Of(key).Mode == topiccopy.RestoreOnly {
				c.Initial[key] = value
			}
		}
		if !s.backup.KeepRetention && t.HasRetention() { // which would delete the old records at its next check
			c.Values["retention.ms"], c.Values["retention.bytes"] = "-1", "-1"
			c.Overrides["retention.ms"], c.Overrides["retention.bytes"] = true, true
			c.Initial[backupstore.PausedMark] = "false"
		}
		all[name] = c
	}
	return all, nil
}

func (s *Source) Groups(selected func(string) bool, _ bool) (all []mirror.SourceGroup, _ error) {
	for _, g := range s.point.Groups {
		if !selected(g.Group) {
			continue
		}
		to := mirrors.GroupOffsets{Group: g.Group}
		if g.Share != nil {
			to.Share = &mirrors.Share{} // the command sets the configs, since it overwrites none
		}
		for _, o := range g.Offsets {
			if o.Topic = s.names[o.Topic]; o.Topic != "" {
				to.Offsets = append(to.Offsets, o)
			}
		}
		all = append(all, mirror.SourceGroup{GroupOffsets: to})
	}
	return all, nil
}

func (s *Source) Ends(partitions map[string]int) (map[string][]int64, error) {
	ends := map[string][]int64{}
	for name := range partitions {
		if t := s.topics[name]; t != nil {
			for _, p := range t.Partitions {
				ends[name] = append(ends[name], p.End)
			}
		}
	}
	return ends, nil
}

func (s *Source) Starts(partitions map[string]int) (map[string][]int64, error) {
	starts := map[string][]int64{}
	for name := range partitions {
		if t := s.topics[name]; t != nil {
			for _, p := range t.Partitions {
				starts[name] = append(starts[name], p.Start)
			}
		}
	}
	return starts, nil
}

// FirstSince knows no offset. The command that restores a backup compares it with the point.
func (*Source) FirstSince(map[string]int, int64) (map[string][]int64, error) { return nil, nil }

func (*Source) ACLs() ([]acl.Binding, error) {
	return nil, errors.New("the command that restores a backup creates its ACLs")
}

// Users lists none. The command that restores a backup compares them.
func (*Source) Users() (map[string][]string, error) { return nil, nil }

func (*Source) Origins() (map[string]mirrors.Origin, error) { return nil, nil }
