package audit

import (
	"context"
	"strings"

	"barnabas/zkstate"
)

// Notes has what one request changes, as the code that writes to ZooKeeper knows it: old values,
// and the defaults that it has filled in. They travel in the request's context, since only an
// audited request collects them.
type Notes map[Resource][]string

type notesKey struct{}

// Into returns a context whose changes are noted in n.
func (n Notes) Into(ctx context.Context) context.Context {
	return context.WithValue(ctx, notesKey{}, n)
}

// Note notes the changes of a resource, if the context has Notes.
func Note(ctx context.Context, r Resource, changes ...string) {
	if n, ok := ctx.Value(notesKey{}).(Notes); ok {
		n[r] = append(n[r], changes...)
	}
}

// NoteConfigs notes that an entity's configs are being replaced.
func NoteConfigs(ctx context.Context, t zkstate.EntityType, name string, from, to map[string]string) {
	r := Entity(t, name)
	Note(ctx, r, Configs(r.Kind, from, to)...)
}

// Entity returns the resource of a config znode.
func Entity(t zkstate.EntityType, name string) Resource {
	if plain, err := zkstate.DesanitizeName(name); err == nil {
		name = plain
	}
	return Resource{strings.TrimSuffix(string(t), "s"), name}
}

// NewTopic describes a topic that is created.
func NewTopic(partitions, replicationFactor int) []string {
	return []string{Change("partitions", None, Text(partitions)), Change("replication.factor", None, Text(replicationFactor))}
}
