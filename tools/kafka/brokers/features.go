package brokers

import (
	"context"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/cli"
)

// kafka-features has two syntaxes: flags in 2.8, subcommands since 3.3. A ZooKeeper cluster has no
// features (KIP-584), so there is nothing to show and every update is refused.

// Features is kafka-features. It uses the subcommand syntax if a subcommand is given or 3.9's
// output is selected.
func Features(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	if cli.Compat39() || slices.ContainsFunc(args, featuresCommand.IsCommand) {
		return featuresByCommand(args, stdout, stderr)
	}
	return featuresByFlags(args, stdout, stderr)
}

// featureTimeout is the timeout of requests about features.
const featureTimeout = time.Minute

// featureLevels are the lowest and the highest level of a feature.
type featureLevels struct{ low, high int16 }

// describedFeatures holds the features that a broker reports.
type describedFeatures struct {
	supported, finalized map[string]featureLevels
	epoch                string // of the finalized ones, "-" where there is none
}

func describeFeatures(ctx context.Context, client *kgo.Client) (describedFeatures, error) {
	d := describedFeatures{map[string]featureLevels{}, map[string]featureLevels{}, "-"}
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, client)
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, nil)
	}
	if err != nil {
		return d, err
	}
	for _, f := range resp.SupportedFeatures {
		d.supported[f.Name] = featureLevels{f.MinVersion, f.MaxVersion}
	}
	for _, f := range resp.FinalizedFeatures {
		d.finalized[f.Name] = featureLevels{f.MinVersionLevel, f.MaxVersionLevel}
	}
	if resp.FinalizedFeaturesEpoch >= 0 {
		d.epoch = strconv.FormatInt(resp.FinalizedFeaturesEpoch, 10)
	}
	return d, nil
}

// names are the features that are supported or finalized.
func (d describedFeatures) names() []string {
	all := maps.Clone(d.supported)
	maps.Copy(all, d.finalized)
	return slices.Sorted(maps.Keys(all))
}

// The kinds of change (KIP-584, KIP-778).
const (
	featureUpgrade int8 = iota + 1
	featureDowngrade
	featureUnsafeDowngrade
)

// featureUpdate is a feature with its new level. Level 0 disables it.
type featureUpdate struct {
	level int16
	kind  int8
}

// updateFeatures sends updates to the controller and returns each feature's error, or nil.
func updateFeatures(ctx context.Context, client *kgo.Client, updates map[string]featureUpdate, dryRun bool) (map[string]error, error) {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = dryRun
	for _, name := range slices.Sorted(maps.Keys(updates)) {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType, u.AllowDowngrade = name, updates[name].level, updates[name].kind, updates[name].kind != featureUpgrade
		req.FeatureUpdates = append(req.FeatureUpdates, u)
	}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	results := map[string]error{}
	for name := range updates {
		results[name] = nil
	}
	for _, r := range resp.Results {
		results[r.Feature] = cli.CheckResponse(r.ErrorCode, r.ErrorMessage)
	}
	return results, nil
}
