package zkio

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"barnabas/zkstate"
)

// ReadChildren returns the names and the data of a znode's children.
func (c *Conn) ReadChildren(parent string) ([]string, []zkstate.Result, error) {
	listed, err := c.Read(zkstate.Children(parent))
	if err != nil {
		return nil, nil, err
	}
	names := slices.Sorted(slices.Values(listed[0].Children))
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Get(parent + "/" + name)
	}
	results, err := c.Read(ops...)
	return names, results, err
}

// CreateWithParent creates an empty znode and its parent, as far as they are missing.
func (c *Conn) CreateWithParent(znode string) error {
	if _, err := c.Write(zkstate.Create(path.Dir(znode), nil)); err != nil { // the writes of one batch have no order
		return err
	}
	_, err := c.Write(zkstate.Create(znode, nil))
	return err
}

// DeleteChildren deletes the named children of parent. A missing child is not an error.
func (c *Conn) DeleteChildren(parent string, names []string) error {
	ops := make([]zkstate.Op, len(names))
	for i, name := range names {
		ops[i] = zkstate.Delete(parent+"/"+name, zkstate.AnyVersion)
	}
	results, err := c.Write(ops...)
	if err != nil {
		return err
	}
	for i, r := range results {
		if r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode) {
			c.Warnf("Cannot remove %s: %v", ops[i].Path, r.Err)
		}
	}
	return nil
}

// DeleteTogether deletes the existing znodes among paths in one multi. After a lost
// response it keeps znodes that were created since: they belong to a new topic of the same name.
func (c *Conn) DeleteTogether(paths ...string) error {
	checks := make([]zkstate.Op, len(paths))
	for i, path := range paths {
		checks[i] = zkstate.Exists(path)
	}
	var beforeLoss []zkstate.Result
	for {
		there, err := c.Read(checks...)
		if err != nil {
			return err
		}
		var ops []zkstate.Op
		for i, path := range paths {
			if there[i].Err == nil && (beforeLoss == nil || there[i].Stat.Czxid == beforeLoss[i].Stat.Czxid) {
				ops = append(ops, zkstate.Delete(path, zkstate.AnyVersion))
			}
		}
		if len(ops) == 0 {
			return nil
		}
		err = c.Multi(ops...)
		switch {
		case errors.Is(err, zkstate.ErrConnectionLoss):
			if beforeLoss == nil {
				beforeLoss = there
			}
		case !errors.Is(err, zkstate.ErrNoNode):
			return err
		}
		if err := c.Sync(); err != nil {
			return err
		}
	}
}

// DeleteDescendants removes everything below some nodes, level by level from the bottom.
func (c *Conn) DeleteDescendants(roots ...string) error {
	var levels [][]string
	for level := roots; len(level) > 0; {
		ops := make([]zkstate.Op, len(level))
		for i, path := range level {
			ops[i] = zkstate.Children(path)
		}
		results, err := c.Read(ops...)
		if err != nil {
			return err
		}
		var below []string
		for i, r := range results {
			for _, name := range slices.Sorted(slices.Values(r.Children)) {
				below = append(below, level[i]+"/"+name)
			}
		}
		level = below
		if len(below) > 0 {
			levels = append(levels, below)
		}
	}
	for _, level := range slices.Backward(levels) {
		ops := make([]zkstate.Op, len(level))
		for i, path := range level {
			ops[i] = zkstate.Delete(path, zkstate.AnyVersion)
		}
		results, err := c.Write(ops...)
		if err != nil {
			return err
		}
		for i, r := range results {
			if r.Err != nil && !errors.Is(r.Err, zkstate.ErrNoNode) {
				return fmt.Errorf("removing %s: %w", level[i], r.Err)
			}
		}
	}
	return nil
}
