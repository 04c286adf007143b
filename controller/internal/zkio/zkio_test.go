package zkio

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

// call is a batch that a test expects, and ZooKeeper's response. Results that are left out succeed.
type call struct {
	ops     string
	results []zkstate.Result
	err     error
}

func expect(ops string, results ...zkstate.Result) call { return call{ops: ops, results: results} }

var (
	ok       = zkstate.Result{}
	lost     = zkstate.Result{Err: zkstate.ErrConnectionLoss}
	missing  = zkstate.Result{Err: zkstate.ErrNoNode}
	denied   = zkstate.Result{Err: zkstate.ErrNoAuth}
	replaced = zkstate.Result{Err: zkstate.ErrFenced}
	synced   = expect("sync /controller_epoch")
)

func znode(data string, version int32) zkstate.Result {
	return zkstate.Result{Data: []byte(data), Stat: zkstate.Stat{Version: version}}
}

func createdAt(czxid int64) zkstate.Result { return zkstate.Result{Stat: zkstate.Stat{Czxid: czxid}} }

func children(names ...string) zkstate.Result { return zkstate.Result{Children: names} }

// converse checks that use makes exactly these calls, with every write fenced. It then repeats use
// with the session expiring at each call, which must be the last one and the result.
func converse(t *testing.T, calls []call, use func(*Conn) error) (warnings []string, err error) {
	t.Helper()
	for i := range calls {
		expiring := append(calls[:i:i], call{ops: calls[i].ops, err: zkstate.ErrSessionExpired})
		_, err := converseOnce(t, expiring, use)
		require.ErrorIs(t, err, zkstate.ErrSessionExpired, "at %s", calls[i].ops)
	}
	return converseOnce(t, calls, use)
}

func converseOnce(t *testing.T, calls []call, use func(*Conn) error) (warnings []string, err error) {
	t.Helper()
	c := &Conn{Fence: 7, Warnf: func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }}
	c.Run = func(ops []zkstate.Op, multi bool, fence int32) ([]zkstate.Result, error) {
		if len(ops) == 0 {
			require.False(t, multi, "an empty multi")
			return nil, nil
		}
		var texts []string
		for _, op := range ops {
			texts = append(texts, op.Kind.String()+" "+op.Path)
			if op.Kind.Writes() {
				require.EqualValues(t, 7, fence, op.Path)
			}
		}
		text := strings.Join(texts, ", ")
		if multi {
			text = "multi: " + text
		}
		require.NotEmpty(t, calls, "unexpected: %s", text)
		next := calls[0]
		calls = calls[1:]
		require.Equal(t, next.ops, text)
		if next.err != nil {
			return nil, next.err
		}
		results := make([]zkstate.Result, len(ops))
		copy(results, next.results)
		return results, nil
	}
	err = use(c)
	require.Empty(t, calls)
	return warnings, err
}

func TestAWriteWithALostResponseIsRepeatedOnlyIfItWasNotApplied(t *testing.T) {
	create, remove := zkstate.Create("/a", []byte("new")), zkstate.Delete("/a", zkstate.AnyVersion)
	setAt3, setAny := zkstate.Set("/a", []byte("new"), 3), zkstate.Set("/a", []byte("new"), zkstate.AnyVersion)
	for name, c := range map[string]struct {
		op       zkstate.Op
		found    zkstate.Result
		repeated bool
		err      error
	}{
		"created":                          {op: create, found: znode("new", 0)},
		"not created":                      {op: create, found: missing, repeated: true},
		"created by another writer":        {op: create, found: znode("other", 0), err: zkstate.ErrNodeExists},
		"deleted":                          {op: remove, found: missing},
		"not deleted":                      {op: remove, found: znode("old", 3), repeated: true},
		"set":                              {op: setAt3, found: znode("new", 4)},
		"not set":                          {op: setAt3, found: znode("old", 3), repeated: true},
		"not set, but had that data":       {op: setAt3, found: znode("new", 3), repeated: true},
		"set by another writer":            {op: setAt3, found: znode("other", 4), err: zkstate.ErrBadVersion},
		"set twice since":                  {op: setAt3, found: znode("new", 5), err: zkstate.ErrBadVersion},
		"deleted instead of set":           {op: setAt3, found: missing, err: zkstate.ErrNoNode},
		"set at any version":               {op: setAny, found: znode("new", 9)},
		"not set at any version":           {op: setAny, found: znode("old", 9), repeated: true},
		"unreadable, so of unknown result": {op: remove, found: denied, err: zkstate.ErrNoAuth},
	} {
		t.Run(name, func(t *testing.T) {
			write := c.op.Kind.String() + " /a"
			calls := []call{expect("delete /other, "+write, denied, lost), synced, expect("get /a", c.found)}
			wantVersion := c.found.Stat.Version
			if c.repeated {
				calls = append(calls, expect(write, znode("", 42)))
				wantVersion = 42
			}
			var results []zkstate.Result
			_, err := converse(t, calls, func(zk *Conn) (err error) {
				results, err = zk.Write(zkstate.Delete("/other", 0), c.op)
				return err
			})
			require.NoError(t, err)
			assert.Equal(t, zkstate.ErrNoAuth, results[0].Err, "the other write keeps its result")
			assert.Equal(t, c.err, results[1].Err)
			assert.Equal(t, wantVersion, results[1].Stat.Version)
		})
	}
}

func TestAFailedEpochCheckEndsTheProcedure(t *testing.T) {
	for _, write := range []func(*Conn, ...zkstate.Op) ([]zkstate.Result, error){(*Conn).Write, (*Conn).WriteOnce} {
		_, err := converse(t, []call{expect("delete /a, delete /b", lost, replaced)}, func(zk *Conn) error {
			_, err := write(zk, zkstate.Delete("/a", 0), zkstate.Delete("/b", 0))
			return err
		})
		assert.ErrorIs(t, err, zkstate.ErrFenced)
	}
}

func TestWriteOnceOnlySyncsAfterALostResponse(t *testing.T) {
	var results []zkstate.Result
	use := func(zk *Conn) (err error) {
		results, err = zk.WriteOnce(zkstate.Delete("/a", 0), zkstate.Delete("/b", 0))
		return err
	}
	_, err := converse(t, []call{expect("delete /a, delete /b", lost, ok), synced}, use)
	require.NoError(t, err)
	assert.Equal(t, []zkstate.Result{lost, ok}, results)

	_, err = converse(t, []call{expect("delete /a, delete /b", missing, ok)}, use)
	require.NoError(t, err)
	assert.Equal(t, []zkstate.Result{missing, ok}, results)
}

func TestOnlyAPossibleChangeNeedsAnotherRead(t *testing.T) {
	for _, err := range []error{zkstate.ErrBadVersion, zkstate.ErrNoNode, zkstate.ErrConnectionLoss} {
		assert.True(t, NeedsReread(err), err)
	}
	assert.False(t, NeedsReread(nil))
	assert.False(t, NeedsReread(zkstate.ErrNoAuth))
}

func TestChildrenAreReadInOrder(t *testing.T) {
	var names []string
	var results []zkstate.Result
	_, err := converse(t, []call{expect("children /p", children("b", "a")), expect("get /p/a, get /p/b", znode("A", 0), missing)},
		func(zk *Conn) (err error) {
			names, results, err = zk.ReadChildren("/p")
			return err
		})
	require.NoError(t, err)
	assert.Equal(t, []string{"a", "b"}, names)
	assert.Equal(t, []zkstate.Result{znode("A", 0), missing}, results)
}

func TestAParentIsCreatedInABatchOfItsOwn(t *testing.T) {
	_, err := converse(t, []call{expect("create /p", zkstate.Result{Err: zkstate.ErrNodeExists}), expect("create /p/a")},
		func(zk *Conn) error { return zk.CreateWithParent("/p/a") })
	assert.NoError(t, err)
}

func TestOnlyAChildThatStaysIsLogged(t *testing.T) {
	warnings, err := converse(t, []call{expect("delete /p/a, delete /p/b, delete /p/c", ok, missing, denied)},
		func(zk *Conn) error { return zk.DeleteChildren("/p", []string{"a", "b", "c"}) })
	assert.NoError(t, err)
	assert.Equal(t, []string{"Cannot remove /p/c: zookeeper: not authorised"}, warnings)
}

func TestDeleteTogether(t *testing.T) {
	const check, both = "exists /a, exists /b", "multi: delete /a, delete /b"
	for name, c := range map[string]struct {
		calls []call
		err   error
	}{
		"deletes those that exist":    {calls: []call{expect(check, missing, createdAt(1)), expect("multi: delete /b")}},
		"writes nothing if none does": {calls: []call{expect(check, missing, missing)}},
		"returns a refusal":           {calls: []call{expect(check), {ops: both, err: zkstate.ErrNotEmpty}}, err: zkstate.ErrNotEmpty},
		"reads again if one has just gone": {calls: []call{
			expect(check, createdAt(1), createdAt(2)), {ops: both, err: zkstate.ErrNoNode}, synced,
			expect(check, missing, createdAt(3)), expect("multi: delete /b"),
		}},
		"repeats a lost multi that was not applied": {calls: []call{
			expect(check, createdAt(1), createdAt(2)), {ops: both, err: zkstate.ErrConnectionLoss}, synced,
			expect(check, createdAt(1), createdAt(2)), expect(both),
		}},
		"keeps a znode that was created after a lost multi, also after a second loss": {calls: []call{
			expect(check, createdAt(1), createdAt(2)), {ops: both, err: zkstate.ErrConnectionLoss}, synced,
			expect(check, createdAt(9), createdAt(2)), {ops: "multi: delete /b", err: zkstate.ErrConnectionLoss}, synced,
			expect(check, createdAt(9), missing),
		}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := converse(t, c.calls, func(zk *Conn) error { return zk.DeleteTogether("/a", "/b") })
			assert.Equal(t, c.err, err)
		})
	}
}

func TestDescendantsAreDeletedFromTheBottomUntilOneIsRefused(t *testing.T) {
	listing := []call{
		expect("children /r", children("b", "a")), expect("children /r/a, children /r/b", ok, children("x")), expect("children /r/b/x"),
	}
	use := func(zk *Conn) error { return zk.DeleteDescendants("/r") }
	_, err := converse(t, append(listing, expect("delete /r/b/x", missing), expect("delete /r/a, delete /r/b")), use)
	assert.NoError(t, err)
	_, err = converse(t, append(listing, expect("delete /r/b/x", denied)), use)
	assert.EqualError(t, err, "removing /r/b/x: zookeeper: not authorised")
}
