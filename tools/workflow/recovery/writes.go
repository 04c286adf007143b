package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"barnabas/zkstate"
)

// writes collects the operations that change a Tree, in order. Each checks the version that was read.
type writes struct {
	tree    Tree
	created map[string]bool
	ops     []zkstate.Op
}

func (w *writes) exists(at string) bool {
	_, found := w.tree[at]
	return found || w.created[at] || at == "/"
}

// create creates a znode and its parents, unless they exist.
func (w *writes) create(at string, data []byte) {
	if !w.exists(at) {
		w.create(path.Dir(at), nil)
		w.ops, w.created[at] = append(w.ops, zkstate.Create(at, data)), true
	}
}

// put gives a znode its data, unless it has it. It is called at most once for a path.
func (w *writes) put(at string, data []byte) {
	if node, found := w.tree[at]; !found {
		w.create(at, data)
	} else if !bytes.Equal(node.Data, data) {
		w.ops = append(w.ops, zkstate.Set(at, data, node.Version))
	}
}

func (w *writes) delete(at string) {
	if node, found := w.tree[at]; found {
		w.ops = append(w.ops, zkstate.Delete(at, node.Version))
	}
}

// The limits of one multi, well below ZooKeeper's default of 1 MB for a request.
const (
	opsPerMulti   = 500
	bytesPerMulti = 256 << 10
)

// Apply writes the plan. Its first write makes the cluster id unreadable and its last one restores
// it, so no broker, Kafka's included, starts on a tree that is half written. After an interruption, a
// new plan from the same reports has the remaining writes.
func (p *Plan) Apply(ctx context.Context, zk *zkstate.Client, progress Progress) error {
	for done := 0; done < len(p.ops); {
		// A broker that had read the cluster id before the first write may have registered since.
		live, err := zk.One(ctx, zkstate.Children(zkstate.BrokerIDsPath))
		if err != nil && !errors.Is(err, zkstate.ErrNoNode) {
			return err
		}
		if len(live.Children) > 0 {
			return fmt.Errorf("brokers have registered (%s); stop them and scan them again", strings.Join(live.Children, ", "))
		}
		end := done
		for size := 0; end < len(p.ops) && end-done < opsPerMulti; end++ {
			if size += len(p.ops[end].Path) + len(p.ops[end].Data); size > bytesPerMulti && end > done {
				break
			}
		}
		results, err := zk.Multi(ctx, p.ops[done:end])
		for i, r := range results {
			if r.Err != nil && !errors.Is(r.Err, zkstate.ErrRolledBack) {
				return fmt.Errorf("writing znode %s: %w", p.ops[done+i].Path, r.Err)
			}
		}
		if err != nil {
			return err
		}
		done = end
		progress("Writing znodes", done, len(p.ops))
	}
	return nil
}
