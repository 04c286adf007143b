package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const declarations = `package p

type base struct{ size int }

type Manager struct {
	base
	mu struct{ leaders int }
}

func (m *Manager) becomeLeader(FetchOffsetsRequest) { _ = "maxClientCnxns" }
`

func TestCitations(t *testing.T) {
	for text, want := range map[string][]string{
		"Manager.becomeLeader, Manager.size and Manager.leaders exist.":     nil,
		"So do becomeLeaders, FetchOffsets and the config maxClientCnxns.":  nil,
		"Words such as ACLs, 5 MiB and server.properties are no citations.": nil,
		"See becomeFollower.":       {"p.go:1: becomeFollower does not exist"},
		"See Manager.expected.":     {"p.go:1: Manager.expected does not exist"},
		"See other.NewFetcher too.": {"p.go:1: NewFetcher does not exist"},
	} {
		assert.Equal(t, want, checkComment(t, text, ""), text)
	}
}

func TestForeignNames(t *testing.T) {
	faults := checkComment(t, "As Kafka's ReplicaManager.", "# Kafka\nReplicaManager\nLogCleaner\n")
	assert.Equal(t, []string{"foreign.txt: no comment needs LogCleaner"}, faults)
}

func checkComment(t *testing.T, text, foreign string) []string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "p.go"), []byte("// "+text+"\n"+declarations), 0o644))
	t.Chdir(dir)
	faults, err := check(".", foreign)
	require.NoError(t, err)
	return faults
}
