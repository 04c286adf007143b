package zkstate

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// Kafka's ACLs: one znode per resource pattern, and sequential znodes that notify brokers of
// changes.

// ResourceType is the type of an ACL resource, spelled as in the znode paths.
type ResourceType string

// The types of resources; User came with Kafka 3.3.
const (
	TopicResource           ResourceType = "Topic"
	GroupResource           ResourceType = "Group"
	ClusterResource         ResourceType = "Cluster"
	TransactionalIDResource ResourceType = "TransactionalId"
	DelegationTokenResource ResourceType = "DelegationToken"
	UserResource            ResourceType = "User"
)

// ResourceTypes lists all resource types.
var ResourceTypes = []ResourceType{TopicResource, GroupResource, ClusterResource, TransactionalIDResource, DelegationTokenResource, UserResource}

var resourceCodes = map[ResourceType]string{TopicResource: "TOPIC", GroupResource: "GROUP", ClusterResource: "CLUSTER",
	TransactionalIDResource: "TRANSACTIONAL_ID", DelegationTokenResource: "DELEGATION_TOKEN", UserResource: "USER"}

func resourceOfCode(code string) (ResourceType, error) {
	for t, c := range resourceCodes {
		if strings.EqualFold(c, code) || strings.EqualFold(string(t), code) {
			return t, nil
		}
	}
	return "", fmt.Errorf("%q is not a resource type", code)
}

// Resource is a resource pattern.
type Resource struct {
	Type     ResourceType
	Name     string
	Prefixed bool // the name is a prefix (KIP-290) instead of the whole name
}

// Paths of ACLs and their change notifications.
const (
	ACLPath                = "/kafka-acl"
	ExtendedACLPath        = "/kafka-acl-extended"
	PrefixedACLPath        = "/kafka-acl-extended/prefixed"
	ACLChangesPath         = "/kafka-acl-changes"
	ExtendedACLChangesPath = "/kafka-acl-extended-changes"
	aclChangePrefix        = "acl_changes_"
)

// ResourceTypePath is the directory of the resources of a type.
func ResourceTypePath(t ResourceType, prefixed bool) string {
	if prefixed {
		return PrefixedACLPath + "/" + string(t)
	}
	return ACLPath + "/" + string(t)
}

// Path returns the path of the znode that holds the ACL entries of this resource pattern.
func (r Resource) Path() string { return ResourceTypePath(r.Type, r.Prefixed) + "/" + r.Name }

// ACLEntry is one ACL entry. Principal is Type:name, Permission is Allow or Deny, and Operation is
// spelled as in Kafka's tools, such as Read.
type ACLEntry struct {
	Principal, Permission, Operation, Host string
}

// ACLDialect selects the order of the JSON keys, which differs between Kafka versions.
type ACLDialect int8

// The key orders of Kafka 3.x and of earlier versions.
const (
	ACLSince3 ACLDialect = iota
	ACLBefore3
)

// EncodeACL writes the data of Resource.Path.
func EncodeACL(entries []ACLEntry, dialect ACLDialect) []byte {
	var w jsonWriter
	version := func() {
		w.key("version")
		w.int(1)
	}
	pair := func(k, v string) {
		w.key(k)
		w.str(v)
	}
	w.open('{')
	if dialect == ACLBefore3 {
		version()
	}
	w.key("acls")
	w.open('[')
	for _, e := range entries {
		w.open('{')
		pair("principal", e.Principal)
		pair("permissionType", e.Permission)
		if dialect == ACLBefore3 {
			pair("operation", e.Operation)
			pair("host", e.Host)
		} else {
			pair("host", e.Host)
			pair("operation", e.Operation)
		}
		w.close('}')
	}
	w.close(']')
	if dialect != ACLBefore3 {
		version()
	}
	w.close('}')
	return w.buf
}

// DecodeACL decodes the znode at Resource.Path. The entries keep their stored order.
func DecodeACL(data []byte) ([]ACLEntry, error) {
	if len(data) == 0 {
		return nil, nil
	}
	o := parseObject("ACL", data)
	if version := o.int32("version"); o.err == nil && version != 1 {
		o.fail("version", errVersion)
	}
	var out []ACLEntry
	for _, raw := range o.array("acls") {
		e := parseObject("ACL", raw)
		out = append(out, ACLEntry{Principal: e.str("principal"), Permission: e.str("permissionType"),
			Operation: e.str("operation"), Host: e.str("host")})
		if e.err != nil {
			o.fail("acls", e.err)
			return nil, o.malformedError()
		}
	}
	return out, o.malformedError()
}

// ChangePath is the prefix of the sequential znode that announces a change to the pattern's ACLs.
func (r Resource) ChangePath() string {
	if r.Prefixed {
		return ExtendedACLChangesPath + "/" + aclChangePrefix
	}
	return ACLChangesPath + "/" + aclChangePrefix
}

// EncodeChange writes the data of the notification: text for a literal pattern, JSON for a prefixed
// one.
func (r Resource) EncodeChange() []byte {
	if !r.Prefixed {
		return []byte(resourceCodes[r.Type] + ":" + r.Name)
	}
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(1)
	w.key("resourceType")
	w.str(resourceCodes[r.Type])
	w.key("name")
	w.str(r.Name)
	w.key("patternType")
	w.str("PREFIXED")
	w.close('}')
	return w.buf
}

// DecodeACLChange reads a notification below ACLChangesPath.
func DecodeACLChange(data []byte) (Resource, error) {
	code, name, ok := strings.Cut(string(data), ":")
	if !ok {
		return Resource{}, &MalformedError{What: "ACL change", Err: errors.New("no resource")}
	}
	t, err := resourceOfCode(code)
	if err != nil {
		return Resource{}, &MalformedError{What: "ACL change", Err: err}
	}
	return Resource{Type: t, Name: name}, nil
}

// DecodeExtendedACLChange reads a notification below ExtendedACLChangesPath.
func DecodeExtendedACLChange(data []byte) (Resource, error) {
	o := parseObject("ACL change", data)
	r := Resource{Name: o.str("name"), Prefixed: true}
	code, pattern := o.str("resourceType"), o.str("patternType")
	if o.err == nil && !strings.EqualFold(pattern, "PREFIXED") {
		o.fail("patternType", fmt.Errorf("%q is not known", pattern))
	}
	if o.err == nil {
		t, err := resourceOfCode(code)
		if err != nil {
			o.fail("resourceType", err)
		}
		r.Type = t
	}
	return r, o.malformedError()
}

// MakeACLPaths makes the directories that an authorizer expects.
func (c *Client) MakeACLPaths(ctx context.Context) error {
	var paths []string
	for _, prefixed := range []bool{false, true} {
		for _, t := range ResourceTypes {
			paths = append(paths, ResourceTypePath(t, prefixed))
		}
	}
	return c.makePaths(ctx, append(paths, ACLChangesPath, ExtendedACLChangesPath)...)
}

// VersionedACL is the content of the znode at Resource.Path. Version is NoACLVersion if it does not
// exist.
type VersionedACL struct {
	Entries []ACLEntry
	Version int32
}

// NoACLVersion is the version of an ACL znode that does not exist.
const NoACLVersion int32 = -1

// ACL reads the ACL entries of a resource pattern, and the version of their znode.
func (c *Client) ACL(ctx context.Context, r Resource) (VersionedACL, error) {
	got, _ := c.One(ctx, Get(r.Path())) // got has the error too
	return aclIn(got, r)
}

// ACLOfEach is ACL for many patterns. It returns one result for each, in order.
func (c *Client) ACLOfEach(ctx context.Context, resources []Resource) []StoredACL {
	reads := make([]Op, len(resources))
	for i, r := range resources {
		reads[i] = Get(r.Path())
	}
	results, err := c.Do(ctx, reads)
	found := make([]StoredACL, len(resources))
	for i, r := range resources {
		got := Result{Err: err}
		if err == nil {
			got = results[i]
		}
		found[i].VersionedACL, found[i].Err = aclIn(got, r)
	}
	return found
}

func aclIn(got Result, r Resource) (VersionedACL, error) {
	if errors.Is(got.Err, ErrNoNode) {
		return VersionedACL{Version: NoACLVersion}, nil
	}
	if got.Err != nil {
		return VersionedACL{}, fmt.Errorf("reading %s: %w", r.Path(), got.Err)
	}
	entries, err := DecodeACL(got.Data)
	if err != nil {
		return VersionedACL{}, fmt.Errorf("reading %s: %w", r.Path(), err)
	}
	return VersionedACL{Entries: entries, Version: got.Stat.Version}, nil
}

// StoredACL is one result of Client.ACLs or Client.ACLOfEach. Err is set if the znode is malformed or
// could not be read.
type StoredACL struct {
	VersionedACL
	Err error
}

// ACLs reads the entries of every pattern. Unknown resource types are skipped.
func (c *Client) ACLs(ctx context.Context) (map[Resource]StoredACL, error) {
	var resources []Resource
	for _, prefixed := range []bool{false, true} {
		for _, t := range ResourceTypes {
			listed, err := c.One(ctx, Children(ResourceTypePath(t, prefixed)))
			if errors.Is(err, ErrNoNode) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("listing %s: %w", ResourceTypePath(t, prefixed), err)
			}
			for _, name := range listed.Children {
				resources = append(resources, Resource{Type: t, Name: name, Prefixed: prefixed})
			}
		}
	}
	reads := make([]Op, len(resources))
	for i, r := range resources {
		reads[i] = Get(r.Path())
	}
	results, err := c.Do(ctx, reads)
	if err != nil {
		return nil, fmt.Errorf("reading ACLs: %w", err)
	}
	all := make(map[Resource]StoredACL, len(resources))
	for i, got := range results {
		switch {
		case got.Err == nil:
			entries, err := DecodeACL(got.Data)
			all[resources[i]] = StoredACL{VersionedACL{Entries: entries, Version: got.Stat.Version}, err}
		case errors.Is(got.Err, ErrNoAuth):
			all[resources[i]] = StoredACL{Err: got.Err}
		case errors.Is(got.Err, ErrNoNode): // deleted since it was listed
		default:
			return nil, fmt.Errorf("reading %s: %w", resources[i].Path(), got.Err)
		}
	}
	return all, nil
}

// PutACL replaces a pattern's entries if the znode still has the given version, and returns the new
// version. NoACLVersion creates the znode, and empty entries delete it. A concurrent change causes
// ErrBadVersion, ErrNodeExists or ErrNoNode. With notify, the change notification is written in the
// same multi.
func (c *Client) PutACL(ctx context.Context, r Resource, acl VersionedACL, notify bool) (int32, error) {
	written, err := c.writeWithNotification(ctx, ACLWrites(r, acl, notify)...)
	if len(acl.Entries) == 0 {
		return NoACLVersion, err
	}
	return written.Version, err
}

// ACLWrites returns the operations of PutACL: the conditional write, and then the notification. There
// are none if the znode neither exists nor gets entries.
func ACLWrites(r Resource, acl VersionedACL, notify bool) (ops []Op) {
	switch {
	case len(acl.Entries) == 0 && acl.Version == NoACLVersion:
		return nil
	case len(acl.Entries) == 0:
		ops = append(ops, Delete(r.Path(), acl.Version))
	case acl.Version == NoACLVersion:
		ops = append(ops, Create(r.Path(), EncodeACL(acl.Entries, ACLSince3)))
	default:
		ops = append(ops, Set(r.Path(), EncodeACL(acl.Entries, ACLSince3), acl.Version))
	}
	if notify {
		ops = append(ops, CreateSequential(r.ChangePath(), r.EncodeChange()))
	}
	return ops
}
