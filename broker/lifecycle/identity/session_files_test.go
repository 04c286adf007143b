package identity

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/proto"
	"barnabas/zkstate/zktest"
)

// registerAndDropConnection registers a broker and drops the connection without closing the
// session.
func registerAndDropConnection(t *testing.T, addr, path string) zkstate.SessionKey {
	conn, err := client.Dial(addr, 30*time.Second, client.Session{}, nil)
	require.NoError(t, err)
	_, err = conn.Call(proto.OpCreate, &proto.CreateRequest{Op: proto.OpCreate, Path: path, ACL: []proto.ACL{{Perms: proto.PermAll, Scheme: "world", ID: "anyone"}}, Flags: 1})
	conn.Drop()
	require.NoError(t, err)
	return zkstate.SessionKey{ID: conn.Session().ID, Password: conn.Session().Password}
}

func TestPreviousSessionIsClosedFromAMovedDirectoryButNotFromACopy(t *testing.T) {
	zktest.Each(t, func(t *testing.T, srv zktest.Server) {
		quiet := logrus.New()
		quiet.SetOutput(io.Discard)
		log := logrus.NewEntry(quiet)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		zk, err := zkstate.Connect(zkstate.Config{Servers: srv.Addr(), SessionTimeout: 30 * time.Second, ConnectTimeout: 30 * time.Second, Log: log})
		require.NoError(t, err)
		defer zk.Close()
		require.NoError(t, zk.MakePersistentPaths(ctx))
		id := Identity{BrokerID: 7, ClusterID: "c"}
		path := zkstate.BrokerIDPath(id.BrokerID)
		open := func(dir string, locked func([]commitlog.DirInfo)) *commitlog.Manager {
			logs, err := commitlog.Open(commitlog.ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, Default: commitlog.DefaultConfig(), Now: time.Now, Log: log, OnLocked: locked})
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, logs.Close()) })
			return logs
		}
		files := NewSessionFiles(zk, vfs.OS, id, log)
		if files.boot == "" {
			lane.Unsupported(t, "this system has no boot id")
		}
		restart := func(dirs []commitlog.DirInfo) { files.ClosePreviousSession(ctx, dirs) }

		key := registerAndDropConnection(t, srv.Addr(), path)
		dir := filepath.Join(t.TempDir(), "logs")
		logs := open(dir, nil)
		require.NoError(t, files.write(dir, sessionRecord{boot: files.boot, lock: logs.Dirs()[0].Lock, broker: id.BrokerID, cluster: id.ClusterID, key: key}))
		copied := filepath.Join(t.TempDir(), "logs")
		require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
		open(copied, restart)
		_, err = zk.One(ctx, zkstate.Exists(path))
		require.NoError(t, err)

		require.NoError(t, logs.Close()) // frees the directory lock, as the death of the process would
		moved := filepath.Join(t.TempDir(), "moved")
		require.NoError(t, os.Rename(dir, moved))
		logs = open(moved, restart)
		_, err = zk.One(ctx, zkstate.Exists(path))
		require.ErrorIs(t, err, zkstate.ErrNoNode)

		// The new process registers.
		stat, err := zk.RegisterEphemeral(ctx, path, nil)
		require.NoError(t, err)
		files.Save(logs.Dirs(), stat.EphemeralOwner)
		info, err := os.Stat(filepath.Join(moved, sessionFile))
		require.NoError(t, err)
		assert.Equal(t, os.FileMode(0o600), info.Mode(), "it holds the session's password")
		saved, err := files.read(moved)
		require.NoError(t, err)
		assert.True(t, saved.isOfPreviousProcess(startingProcess{boot: files.boot, lock: logs.Dirs()[0].Lock, broker: 7, cluster: "c", owner: stat.EphemeralOwner}))
		NewSessionFiles(zk, vfs.OS, id, log).Remove(logs.Dirs())
		require.FileExists(t, filepath.Join(moved, sessionFile), "another process's file")
		files.Remove(logs.Dirs())
		require.NoFileExists(t, filepath.Join(moved, sessionFile))
	})
}

func TestUnusableSessionFileIsHarmless(t *testing.T) {
	srv := zktest.Embedded(t)
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	log := logrus.NewEntry(quiet)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	zk, err := zkstate.Connect(zkstate.Config{Servers: srv.Addr(), SessionTimeout: 10 * time.Second, Log: log})
	require.NoError(t, err)
	defer zk.Close()
	require.NoError(t, zk.MakePersistentPaths(ctx))
	stat, err := zk.RegisterEphemeral(ctx, zkstate.BrokerIDPath(7), nil)
	require.NoError(t, err)
	dir := t.TempDir()
	dirs := []commitlog.DirInfo{{Path: dir, Lock: "1:2"}}
	files := NewSessionFiles(zk, vfs.OS, Identity{BrokerID: 7, ClusterID: "c"}, log)
	path := filepath.Join(dir, sessionFile)
	for _, content := range []string{"", "{", `{"version":1,"session":"x"}`, string(make([]byte, maxRecordBytes+1))} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		files.ClosePreviousSession(ctx, dirs)
		require.FileExists(t, path)
	}
	require.NoError(t, os.Remove(path))
	require.NoError(t, os.Mkdir(path, 0o755))
	files.ClosePreviousSession(ctx, dirs)
	files.Save(dirs, stat.EphemeralOwner)
	files.Remove(dirs)
	after, err := zk.One(ctx, zkstate.Exists(zkstate.BrokerIDPath(7)))
	require.NoError(t, err)
	require.Equal(t, stat.Czxid, after.Stat.Czxid)
}
