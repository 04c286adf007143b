package backups

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

func TestABackupNamesTheUsersThatARestoreNeeds(t *testing.T) {
	assert.Regexp(t, "SCRAM users are unknown", missingNotes(&backupstore.Point{}))
	p := &backupstore.Point{Account: "User:backup", Users: map[string][]string{"backup": nil}}
	assert.Empty(t, missingNotes(p))
	p.Users["billing"] = nil
	assert.Regexp(t, `after a restore: billing\.`, missingNotes(p))
}

func TestABackupNamesTheCommandForDeniedGroupConfigs(t *testing.T) {
	p := &backupstore.Point{Bootstrap: "east:9092", Account: "User:backup", Groups: []mirrorstate.GroupOffsets{{Group: "workers", Share: &mirrorstate.Share{}}}}
	texts, commands := lackingQueueParts(p)
	assert.Len(t, texts, 1)
	assert.Equal(t, []string{"barnabas acl add --bootstrap-server east:9092 --op=describe-configs User:backup group:workers"}, commands)
}
