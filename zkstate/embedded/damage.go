package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/internal/dbfile"
)

// This file handles a damaged store, which package dbfile detects. An ensemble member moves its
// damaged files into a subdirectory and rejoins like a server with an empty dataDir, so it does not
// vote until it has the data back. A standalone server has no other copy of the data, and stops.

// An operator creates acceptDamageFile in dataDir to have the next start accept the store without
// verifying it.
const acceptDamageFile = "embedded-zookeeper.accept"

const majorityRemedy = "To continue with one server's data, which may lack the latest writes: stop all servers, " +
	"create the empty file " + acceptDamageFile + " in that server's dataDir, remove embedded-zookeeper.* from the others, " +
	"and start all. To start without data, remove everything but myid from each dataDir"

// checkPause is the least time between two verifications of the store. Tests shorten it.
var checkPause = 5 * time.Second

// openDataDir opens the store at the start.
func (s *Server) openDataDir() (core.State, error) {
	marker := filepath.Join(s.cfg.DataDir, acceptDamageFile)
	_, err := os.Stat(marker)
	accept := err == nil
	state, err := s.openStore(accept)
	var damage *dbfile.Damage
	switch {
	case errors.As(err, &damage) && accept:
		return state, fmt.Errorf("%w. It cannot be accepted as it is: remove %s, and restore dataDir from a backup", damage, marker)
	case errors.As(err, &damage) && s.cfg.Ensemble == nil:
		return state, s.withRemedy(damage)
	case damage != nil:
		return core.State{}, s.replaceStore(damage)
	case err == nil && accept:
		s.log.WithField("file", marker).Warn(
			"Accepted the store as it is, without verifying it; it may hold wrong or outdated data, and belongs to no ensemble now")
		err = dbfile.Remove(marker)
		if err != nil {
			err = errors.Join(err, s.store.Load().close())
		}
	}
	return state, err
}

func (s *Server) openStore(accept bool) (core.State, error) {
	st, state, err := openStore(s.cfg.DataDir, dbfile.Options{Accept: accept, NoSync: s.cfg.UnsafeNoSync, CheckPause: checkPause, OnRepair: func(d *dbfile.Damage) {
		s.logDamage(d).Warn("Embedded ZooKeeper found a damaged file and rewrote it; the store itself is intact")
	}})
	if err == nil {
		st.onWrite = s.onWrite
		s.store.Store(st)
	}
	return state, err
}

func (s *Server) logDamage(d *dbfile.Damage) *logrus.Entry {
	return s.log.WithFields(logrus.Fields{"file": d.Path, "cause": d.Cause.Error()})
}

// replaceStore moves the files of the closed, damaged store into a subdirectory, and opens an empty
// store.
func (s *Server) replaceStore(d *dbfile.Damage) error {
	// The whole dataDir may have been deleted, so create it if necessary.
	if err := os.MkdirAll(s.cfg.DataDir, 0o750); err != nil {
		return fmt.Errorf("%w, and its directory cannot be created: %w", d, err)
	}
	aside, err := dbfile.SetAside(d.Path)
	if err != nil {
		return fmt.Errorf("%w, and cannot be set aside: %w", d, err)
	}
	s.logDamage(d).WithField("movedTo", aside).
		Error("Embedded ZooKeeper found a damaged file; it has set its files aside and is rebuilding them from the other servers")
	_, err = s.openStore(false)
	return err
}

// rebuild replaces the damaged store of a member that is not running, and starts the member.
func (en *ensemble) rebuild() error {
	st := en.s.store.Load()
	_ = st.close() // close returns no error for a damaged file
	if err := en.s.replaceStore(st.file.Damage()); err != nil {
		return err
	}
	return en.startMember(false)
}

// stopOnDamage ends a standalone server when its store is found damaged.
func (s *Server) stopOnDamage() {
	file := s.store.Load().file
	select {
	case <-s.done:
	case <-file.Damaged():
		s.logDamage(file.Damage()).Error("Embedded ZooKeeper found a damaged file and has stopped serving")
		s.shutdown(s.withRemedy(file.Damage()))
	}
}

func (s *Server) withRemedy(d *dbfile.Damage) error {
	return fmt.Errorf("%w. Replace all of %s with a backup, or empty it to start without data. "+
		"To start with what is still readable, which may be wrong or outdated, create the empty file %s",
		d, s.cfg.DataDir, filepath.Join(s.cfg.DataDir, acceptDamageFile))
}
