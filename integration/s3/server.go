// Package s3 gives tests a real S3 server, SeaweedFS on loopback, and a proxy that injects faults.
package s3

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// Every server has this bucket, and accepts only these credentials.
const (
	Bucket    = "tier"
	Region    = "us-east-1"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
)

// Settings returns the broker configs that turn tiered storage on with the bucket at a URL. They
// also suit Kafka with Aiven's plugin.
func Settings(url string) map[string]string {
	return map[string]string{
		"remote.log.storage.system.enable":                "true",
		"remote.log.storage.manager.class.name":           "io.aiven.kafka.tieredstorage.RemoteStorageManager",
		"rsm.config.chunk.size":                           "4194304",
		"rsm.config.storage.backend.class":                "io.aiven.kafka.tieredstorage.storage.s3.S3Storage",
		"rsm.config.storage.s3.endpoint.url":              url,
		"rsm.config.storage.s3.bucket.name":               Bucket,
		"rsm.config.storage.s3.region":                    Region,
		"rsm.config.storage.s3.path.style.access.enabled": "true",
		"rsm.config.storage.aws.access.key.id":            AccessKey,
		"rsm.config.storage.aws.secret.access.key":        SecretKey,
	}
}

// Server is a running SeaweedFS, or the MinIO that $BARNABAS_MINIO names.
type Server struct {
	URL    string
	Client *minio.Core
	cmd    *exec.Cmd
}

// IsMinIO reports whether Start starts MinIO.
func IsMinIO() bool { return os.Getenv("BARNABAS_MINIO") != "" }

// Start starts a server with an empty bucket, and stops it when the test ends. The start takes about
// 16 s, nearly all of it idle, so tests should share a server and use different key prefixes.
func Start(t testing.TB) *Server {
	t.Helper()
	dir, first, program := t.TempDir(), lane.Ports(t, 8), seaweedFS
	if IsMinIO() {
		program = minIO
	}
	s := &Server{URL: fmt.Sprintf("http://127.0.0.1:%d", first), cmd: program(t, dir, first)}
	log, err := os.Create(filepath.Join(dir, "server.log"))
	require.NoError(t, err)
	defer log.Close()
	s.cmd.Dir, s.cmd.Stdout, s.cmd.Stderr = dir, log, log
	s.cmd.Env = append(s.cmd.Env, "HOME="+dir, "TMPDIR="+dir)
	lane.Bind(s.cmd)
	require.NoError(t, s.cmd.Start())
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
	})

	s.Client, err = minio.NewCore(strings.TrimPrefix(s.URL, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region,
	})
	require.NoError(t, err)
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if err = s.prepare(); err == nil {
			return s
		}
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(log.Name())
			t.Fatalf("the S3 server did not become ready: %v\n%s", err, text[max(0, len(text)-4000):])
		}
	}
}

// seaweedFS returns the command of a server that uses eight ports, of which the first is for S3.
func seaweedFS(t testing.TB, dir string, first int) *exec.Cmd {
	t.Helper()
	weed := filepath.Join(lane.Neighbours(t), "seaweedfs", "bin", "weed")
	_, err := os.Stat(weed)
	lane.Need(t, err == nil, "SeaweedFS at "+weed+" (.ci/seaweedfs installs it with micromamba)")
	identities := fmt.Sprintf(`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}],
		"actions": ["Admin", "Read", "List", "Write"]}]}`, AccessKey, SecretKey)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600))

	// By default SeaweedFS binds the machine's address and derives further ports, so all are set here.
	// The paths of the sockets are relative because their length is limited.
	args := []string{
		"-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=4096", "-volume.max=64", "-volume.minFreeSpace=64MiB", "-filer", "-filer.localSocket=filer.sock",
		"-s3", "-s3.config=s3.json", "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0", "-s3.iam=false", "-s3.localSocket=s3.sock",
	}
	for i, part := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", part, first+2*i), fmt.Sprintf("-%s.port.grpc=%d", part, first+2*i+1))
	}
	t.Cleanup(func() { // SeaweedFS has no option for the sockets of its internal gRPC connections.
		for port := first; port < first+8; port++ {
			sockets, _ := filepath.Glob(fmt.Sprintf("/tmp/seaweedfs-*-%d.sock", port))
			for _, socket := range sockets {
				_ = os.Remove(socket)
			}
		}
	})
	cmd := exec.Command(weed, args...)
	// One volume at a time suffices, and a new master would delay the allocation of further ones.
	cmd.Env = []string{"WEED_MASTER_VOLUME_GROWTH_COPY_1=1"}
	return cmd
}

func minIO(_ testing.TB, dir string, first int) *exec.Cmd {
	cmd := exec.Command(os.Getenv("BARNABAS_MINIO"), "server", fmt.Sprint("--address=127.0.0.1:", first),
		fmt.Sprint("--console-address=127.0.0.1:", first+1), filepath.Join(dir, "data"))
	cmd.Env = []string{"MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey, "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	return cmd
}

// prepare creates the bucket and writes to it twice. After its first write, SeaweedFS 4.18 holds back
// all others until it has been running for 15 s, which a test would take for a hanging store.
func (s *Server) prepare() error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	err := s.Client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{})
	if code := minio.ToErrorResponse(err).Code; err != nil && code != minio.BucketAlreadyOwnedByYou && code != minio.BucketAlreadyExists {
		return err
	}
	for range 2 {
		if err := s.put(ctx, "ready", make([]byte, 64<<10)); err != nil {
			return err
		}
	}
	return s.Client.RemoveObject(ctx, Bucket, "ready", minio.RemoveObjectOptions{})
}

// PID returns the id of the server's process.
func (s *Server) PID() int { return s.cmd.Process.Pid }

func (s *Server) put(ctx context.Context, key string, b []byte) error {
	options := minio.PutObjectOptions{DisableContentSha256: true}
	_, err := s.Client.PutObject(ctx, Bucket, key, bytes.NewReader(b), int64(len(b)), "", "", options)
	return err
}

// Put stores an object.
func (s *Server) Put(t testing.TB, key string, b []byte) {
	t.Helper()
	require.NoError(t, s.put(lane.Patience(t), key, b))
}

// Get returns an object.
func (s *Server) Get(t testing.TB, key string) []byte {
	t.Helper()
	body, _, _, err := s.Client.GetObject(lane.Patience(t), Bucket, key, minio.GetObjectOptions{})
	require.NoError(t, err)
	defer body.Close()
	b, err := io.ReadAll(body)
	require.NoError(t, err)
	return b
}

// Keys returns the keys of all objects with a prefix.
func (s *Server) Keys(t testing.TB, prefix string) (keys []string) {
	t.Helper()
	ctx := lane.Patience(t)
	for object := range s.Client.ListObjectsIter(ctx, Bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		require.NoError(t, object.Err)
		if !strings.HasSuffix(object.Key, "/") { // SeaweedFS may list a directory that has become empty.
			keys = append(keys, object.Key)
		}
	}
	require.NoError(t, ctx.Err())
	return keys
}

// Unfinished returns the keys of all unfinished multipart uploads.
func (s *Server) Unfinished(t testing.TB) (keys []string) {
	t.Helper()
	for upload := range s.Client.ListIncompleteUploads(lane.Patience(t), Bucket, "", true) {
		require.NoError(t, upload.Err)
		keys = append(keys, upload.Key)
	}
	return keys
}
