package objectstore

import (
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
)

func TestWhichObjectsAreHidden(t *testing.T) {
	content := func(id string, latest bool) minio.ObjectInfo {
		return minio.ObjectInfo{Key: "k", VersionID: id, IsLatest: latest}
	}
	marker := func(id string, latest bool) minio.ObjectInfo {
		return minio.ObjectInfo{Key: "k", VersionID: id, IsLatest: latest, IsDeleteMarker: true}
	}
	for name, c := range map[string]struct {
		versions []minio.ObjectInfo
		want     *Hidden
	}{
		"visible":             {versions: []minio.ObjectInfo{content("2", true), marker("1", false)}},
		"only a marker":       {versions: []minio.ObjectInfo{marker("1", true)}},
		"a marker with no id": {versions: []minio.ObjectInfo{marker("", true), content("1", false)}},
		"deleted twice": {[]minio.ObjectInfo{marker("4", true), marker("3", false), content("2", false), content("1", false)},
			&Hidden{"k", "2", []string{"4", "3"}}},
		"markers listed last": {[]minio.ObjectInfo{content("1", false), marker("2", true)}, &Hidden{"k", "1", []string{"2"}}},
	} {
		got, found := hiddenAmong(c.versions)
		if assert.Equal(t, c.want != nil, found, name) && found {
			assert.Equal(t, *c.want, got, name)
		}
	}
}
