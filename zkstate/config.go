package zkstate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/lists"
)

// Dynamic configs. A change is one multi that writes the entity's znode and a sequential
// notification, which tells brokers to read that entity again. Brokers delete old notifications.

// EntityType is a config entity type, such as topics. Its value is the znode name below /config.
type EntityType string

// The types of entities.
const (
	TopicEntity  EntityType = "topics"
	ClientEntity EntityType = "clients"
	UserEntity   EntityType = "users"
	BrokerEntity EntityType = "brokers"
	IPEntity     EntityType = "ips"
)

// DefaultEntity is the name of the default config, which applies to all entities of a type without
// an override.
const DefaultEntity = "<default>"

// Paths of dynamic configs.
const (
	ConfigPath         = "/config"
	ConfigChangesPath  = "/config/changes"
	configChangePrefix = "config_change_"
)

func configRoot(t EntityType) string { return ConfigPath + "/" + string(t) }

// EntityTypePath is the directory of the entities of a type.
func EntityTypePath(t EntityType) string { return configRoot(t) }

// EntityPath returns the path of an entity's config znode. Client ids, user names and IP addresses
// must be sanitised with SanitizeName. A (user, client id) pair has the type UserEntity and the
// name USER/clients/CLIENT.
func EntityPath(t EntityType, name string) string { return configRoot(t) + "/" + name }

// UserClientEntity returns the entity name of a (user, client id) pair. Both must be sanitised.
func UserClientEntity(user, client string) string {
	return user + "/" + string(ClientEntity) + "/" + client
}

// EntityConfig is the data of EntityPath.
type EntityConfig map[string]string

// Keys returns the config's keys. The keys listed in first come first, in that order, and the
// remaining keys follow in sorted order.
func (c EntityConfig) Keys(first ...string) []string {
	keys := make([]string, 0, len(c))
	rest := maps.Clone(c)
	for _, k := range first {
		if _, ok := rest[k]; ok {
			keys = append(keys, k)
			delete(rest, k)
		}
	}
	return append(keys, lists.SortedKeys(rest)...)
}

// Encode returns the znode data, with the keys in the order that Kafka would write. Kafka writes
// them in hash table order, and keys of the same hash bucket in insertion order. The argument
// earlier gives that insertion order: the keys of the znode being replaced (see KeyOrder), then the
// new keys.
func (c EntityConfig) Encode(earlier ...string) []byte {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(1)
	w.key("config")
	w.open('{')
	for _, k := range javaOrder(c.Keys(earlier...)) {
		w.key(k)
		w.str(c[k])
	}
	w.close('}')
	w.close('}')
	return w.buf
}

// DecodeEntityConfig reads the node. A node without data, such as the directory users/NAME of a
// user that has only clients, is an empty configuration.
func DecodeEntityConfig(data []byte) (EntityConfig, error) {
	c := EntityConfig{}
	if len(data) == 0 {
		return c, nil
	}
	o := parseObject("configuration", data)
	values := o.child("config")
	for k := range values.fields {
		c[k] = values.str(k)
	}
	if values.err != nil {
		o.fail("config", values.err)
	}
	return c, o.malformedError()
}

// KeyOrder returns the keys of an encoded EntityConfig in their stored order, or none if the data
// is malformed.
func KeyOrder(data []byte) []string {
	o := parseObject("configuration", data)
	d := json.NewDecoder(bytes.NewReader(o.fields["config"]))
	var keys []string
	for {
		key, err := d.Token()
		if err != nil || key == json.Delim('}') {
			return keys
		}
		if s, ok := key.(string); ok {
			keys = append(keys, s)
			var value json.RawMessage
			if d.Decode(&value) != nil {
				return nil
			}
		}
	}
}

// ConfigChange is the data of a notification below ConfigChangesPath.
type ConfigChange struct {
	Type EntityType
	Name string // the entity's name, in the form that EntityPath takes
}

// Encode writes version 2 of the node, which Kafka has written since 0.9.
func (c ConfigChange) Encode() []byte {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(2)
	w.key("entity_path")
	w.str(string(c.Type) + "/" + c.Name)
	w.close('}')
	return w.buf
}

// DecodeConfigChange reads versions 1 and 2 of the node.
func DecodeConfigChange(data []byte) (ConfigChange, error) {
	o := parseObject("configuration change", data)
	var c ConfigChange
	switch version := o.int32("version"); {
	case o.err != nil:
	case version == 1:
		c = ConfigChange{Type: EntityType(o.str("entity_type")), Name: o.str("entity_name")}
	case version == 2:
		t, name, ok := strings.Cut(o.str("entity_path"), "/")
		if !ok {
			o.fail("entity_path", errors.New("names no entity"))
		}
		c = ConfigChange{Type: EntityType(t), Name: name}
	default:
		o.fail("version", errVersion)
	}
	return c, o.malformedError()
}

// EntityConfig reads an entity's config and the version of its znode. If the znode does not exist,
// it returns an empty config and AnyVersion.
func (c *Client) EntityConfig(ctx context.Context, t EntityType, name string) (EntityConfig, int32, error) {
	r, _ := c.One(ctx, Get(EntityPath(t, name))) // r has the error too
	return entityConfigIn(r, t, name)
}

// EntityConfigs is EntityConfig for many entities of one type, by name. It leaves out the entities that
// cannot be read, and returns their errors.
func (c *Client) EntityConfigs(ctx context.Context, t EntityType, names []string) (map[string]EntityConfig, error) {
	ops := make([]Op, len(names))
	for i, name := range names {
		ops[i] = Get(EntityPath(t, name))
	}
	results, err := c.Do(ctx, ops)
	if err != nil {
		return nil, fmt.Errorf("reading the configuration of %s: %w", t, err)
	}
	configs := make(map[string]EntityConfig, len(names))
	var failures []error
	for i, r := range results {
		if config, _, err := entityConfigIn(r, t, names[i]); err != nil {
			failures = append(failures, err)
		} else {
			configs[names[i]] = config
		}
	}
	return configs, errors.Join(failures...)
}

func entityConfigIn(r Result, t EntityType, name string) (EntityConfig, int32, error) {
	if errors.Is(r.Err, ErrNoNode) {
		return EntityConfig{}, AnyVersion, nil
	}
	if r.Err != nil {
		return nil, 0, fmt.Errorf("reading the configuration of %s/%s: %w", t, name, r.Err)
	}
	config, err := DecodeEntityConfig(r.Data)
	return config, r.Stat.Version, err
}

// SetEntityConfig replaces an entity's config and notifies the brokers. The argument earlier
// affects only the order of the stored keys; see EntityConfig.Encode.
func (c *Client) SetEntityConfig(ctx context.Context, t EntityType, name string, config EntityConfig, earlier ...string) error {
	path, data, notification := EntityPath(t, name), config.Encode(earlier...), ConfigNotification(t, name)
	for {
		_, err := c.writeWithNotification(ctx, Set(path, data, AnyVersion), notification)
		if errors.Is(err, ErrNoNode) {
			_, err = c.writeWithNotification(ctx, Create(path, data), notification)
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrNodeExists):
		// The write is idempotent, so retry.
		case errors.Is(err, ErrConnectionLoss) && ctx.Err() == nil:
		default:
			return fmt.Errorf("writing the configuration of %s/%s: %w", t, name, err)
		}
	}
}

// DeleteEntityConfig removes an entity's node and notifies the brokers. It returns ErrNotEmpty if
// the node has children.
func (c *Client) DeleteEntityConfig(ctx context.Context, t EntityType, name string) error {
	for {
		_, err := c.writeWithNotification(ctx, Delete(EntityPath(t, name), AnyVersion), ConfigNotification(t, name))
		if !errors.Is(err, ErrConnectionLoss) || ctx.Err() != nil {
			return err
		}
	}
}

// ConfigNotification is the write that makes the brokers read an entity's config again.
func ConfigNotification(t EntityType, name string) Op {
	return CreateSequential(ConfigChangesPath+"/"+configChangePrefix, ConfigChange{Type: t, Name: name}.Encode())
}

// writeWithNotification writes a change and its notification in one multi. With two writes, a crash
// in between would leave brokers unaware of the change. It creates missing parent znodes. If the
// change is a set, it returns the new Stat.
func (c *Client) writeWithNotification(ctx context.Context, ops ...Op) (Stat, error) {
	for len(ops) > 0 {
		results, err := c.Multi(ctx, ops)
		if err == nil {
			return results[0].Stat, nil
		}
		switch i := slices.IndexFunc(results, func(r Result) bool { return errors.Is(r.Err, ErrNoNode) }); {
		case i < 0 || ops[i].Kind == OpSet:
			return Stat{}, err
		// The znode is already deleted, but its change notification may not have been written.
		case ops[i].Kind == OpDelete:
			ops = slices.Concat(ops[:i], ops[i+1:])
		default:
			if err := c.CreateRecursive(ctx, parent(ops[i].Path), nil); err != nil {
				return Stat{}, err
			}
		}
	}
	return Stat{}, nil
}

// notify creates a sequential notification. After a lost response it creates another, since a
// duplicate is harmless.
func (c *Client) notify(ctx context.Context, prefix string, data []byte) error {
	for {
		_, err := c.One(ctx, CreateSequential(prefix, data))
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrConnectionLoss) && ctx.Err() == nil:
		case errors.Is(err, ErrNoNode):
			if err := c.CreateRecursive(ctx, parent(prefix), nil); err != nil {
				return err
			}
		default:
			return fmt.Errorf("notifying at %s: %w", prefix, err)
		}
	}
}
