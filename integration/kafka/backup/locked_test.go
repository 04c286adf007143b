package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/s3"
)

// A real server decides here what Object Lock does with a DELETE.
func TestABackupInALockedBucketOutlastsItsRetentionAndADeletion(t *testing.T) {
	t.Parallel()
	const bucket = "locked"
	server, source := s3.Start(t), startSource(t, "barnabas")
	client := server.Client.Client
	require.NoError(t, client.MakeBucket(lane.Patience(t), bucket, minio.MakeBucketOptions{ObjectLocking: true}))
	require.NoError(t, client.SetObjectLockConfig(lane.Patience(t), bucket, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	properties := map[string]string{}
	for name, value := range s3.Settings(server.URL) {
		if key, found := strings.CutPrefix(name, "rsm.config."); found && strings.HasPrefix(key, "storage.") {
			properties[key] = value
		}
	}
	delete(properties, "storage.s3.bucket.name")
	a := archive{t: t, args: []string{"s3://" + bucket + "/east", "--store-config", writeProperties(t, properties)}}
	keys := func(prefix string) (all []string) {
		for o := range client.ListObjectsIter(lane.Patience(t), bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
			require.NoError(t, o.Err)
			all = append(all, o.Key)
		}
		return all
	}

	_, err := source.admin.CreateTopic(lane.Patience(t), 1, 1, nil, "orders")
	require.NoError(t, err)
	cluster.Produce(t, source.client, &kgo.Record{Topic: "orders", Value: []byte("precious")})
	once := func() *process {
		return a.start(source, "run", "--once", "--interval", "100ms", "--retention", "100ms")
	}
	for range 3 {
		once().exits(0)
	}
	points := keys("east/points/")
	require.Contains(t, points[0], "points/000000000000-", "a point that has expired stays visible while it is locked")
	require.Contains(t, a.start(nil, "status", "--max-age", "1h").exits(0), "the object is locked")

	require.NoError(t, client.RemoveObject(lane.Patience(t), bucket, points[len(points)-1], minio.RemoveObjectOptions{}))
	require.Regexp(t, `(?s)backup_damaged.*'barnabas backup verify'.*stop the writer.*'barnabas backup undelete'`, a.start(nil, "status", "--max-age", "1h").exits(5))
	a.start(nil, "verify").exits(5)
	a.start(nil, "undelete").exits(0)
	require.Contains(t, a.start(nil, "status", "--max-age", "1h").exits(0), "is healthy")
	cluster.Produce(t, source.client, &kgo.Record{Topic: "orders", Value: []byte("later")})

	for _, key := range keys("east/") {
		require.NoError(t, client.RemoveObject(lane.Patience(t), bucket, key, minio.RemoveObjectOptions{}))
	}
	require.Contains(t, a.start(nil, "list").exits(3), fmt.Sprintf("delete markers hide %d restore point", len(points)))
	require.Contains(t, once().exits(1), "barnabas backup undelete")
	a.start(nil, "undelete", "--dry-run").exits(0)
	require.Empty(t, keys("east/points/"))
	a.start(nil, "undelete").exits(0)
	require.Equal(t, points, keys("east/points/"))
	a.start(nil, "verify").exits(0)
	once().exits(0)
}
