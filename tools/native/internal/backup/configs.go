package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"barnabas/config"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/topiccopy"
	"barnabas/internal/storage/backupstore"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/backups"
)

// defaultsTimeout is short, since an unknown default only causes an override.
const defaultsTimeout = 5 * time.Second

// topicDefaults returns the defaults that all brokers are known to have.
func topicDefaults(c *command.Call, brokers []cluster.Broker) mirrorstate.Defaults {
	ctx, cancel := context.WithTimeout(c.Ctx, defaultsTimeout)
	defer cancel()
	var ids []int32
	for _, b := range brokers {
		ids = append(ids, b.ID)
	}
	described, _ := c.Cluster.DescribeBrokers(ctx, ids)
	all := map[int32]mirrorstate.Defaults{}
	for _, id := range ids {
		all[id] = mirrorstate.Defaults{}
		for _, name := range topiccopy.WithDefaults {
			for _, synonym := range slices.Backward(config.Topic.Lookup(name).Synonyms) {
				if i := slices.IndexFunc(described[id], func(s cluster.DescribedSetting) bool { return s.Name == synonym.Name && s.Value != nil }); i >= 0 {
					all[id][name] = synonym.Convert(*described[id][i].Value)
				}
			}
		}
	}
	return mirrorstate.CommonDefaults(all)
}

// retentionCommand ends the pause of a restored topic's retention.
func retentionCommand(c *command.Call, t backups.PlannedTopic, defaults mirrorstate.Defaults) string {
	var options []string
	overrides := t.Overrides(defaults)
	for _, name := range []string{"retention.ms", "retention.bytes", backupstore.PausedMark} {
		if value, needed := overrides[name]; needed {
			options = append(options, "--config="+name+"="+value)
		} else {
			options = append(options, "--delete-config="+name)
		}
	}
	return c.Connection().Command("topic alter", options, t.As)
}

func planConfigs(c *command.Call, d *restoration) error {
	if d.request.Wants(backups.Topics) || !d.request.Wants(backups.Configs) || len(d.plan.Topics) == 0 {
		return nil
	}
	described, err := c.Cluster.Topics(c.Ctx, d.plan.Names())
	if err != nil {
		return err
	}
	existing := map[string]cluster.Topic{}
	for _, t := range described {
		existing[t.Name] = t
	}
	var paused []string
	for _, t := range d.plan.Topics {
		if existing[t.As].Settings == nil {
			return fmt.Errorf("cannot read the configs of topic %s, which needs DescribeConfigs", t.As)
		}
		if t.Configs["retention.ms"] == "-1" && t.Configs["retention.bytes"] == "-1" && t.Configs[backupstore.PausedMark] == "false" {
			paused = append(paused, t.Name)
		}
		planTopicConfigs(d, t, existing[t.As])
	}
	checkConfigs(c, d)
	if len(d.configs) > 0 {
		d.note("The restored retention and cleanup.policy apply at once, and may delete records.")
	}
	if len(paused) > 0 {
		d.note("At this point a recovery or a restore had already paused the retention of %s. An earlier --at may have the original configs.", output.FirstFew(paused))
	}
	return nil
}

func planTopicConfigs(d *restoration, t backups.PlannedTopic, existing cluster.Topic) {
	set, remove := t.ConfigChanges(existing, d.defaults)
	if len(set)+len(remove) == 0 {
		return
	}
	for _, s := range set {
		d.Changes = append(d.Changes, command.Change{Kind: "topic", Name: t.As, Action: "set", What: s.Name, From: new(existing.Settings[s.Name]), To: &s.Value})
	}
	for _, name := range remove {
		one := command.Change{Kind: "topic", Name: t.As, Action: "unset", What: name, From: new(existing.Settings[name])}
		if value, known := d.defaults[name]; known {
			one.To = &value
		}
		d.Changes = append(d.Changes, one)
	}
	d.configs = append(d.configs, cluster.TopicConfigChange{Topic: t.As, Set: set, Remove: remove})
}

// configsAtOnce is the most topics whose configs one request changes.
const configsAtOnce = 500

// checkConfigs notes a problem for each topic whose planned configs the brokers would refuse.
func checkConfigs(c *command.Call, d *restoration) {
	for some := range slices.Chunk(d.configs, configsAtOnce) {
		failed, err := c.Cluster.AlterEachTopicConfig(c.Ctx, some, true)
		for _, t := range some {
			if err := cmp.Or(err, failed[t.Topic]); err != nil {
				d.problem("topic %s cannot get the point's configs: %v", t.Topic, err)
			}
		}
	}
}

// restoreConfigs gives existing topics their planned configs, and returns the first failure.
func restoreConfigs(c *command.Call, d *restoration) error {
	for some := range slices.Chunk(d.configs, configsAtOnce) {
		failed, err := c.Cluster.AlterEachTopicConfig(c.Ctx, some, false)
		for _, t := range some {
			if err := cmp.Or(err, failed[t.Topic]); err != nil {
				return fmt.Errorf("cannot set the configs of topic %s: %w", t.Topic, err)
			}
		}
	}
	return nil
}
