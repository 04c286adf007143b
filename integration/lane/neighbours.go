package lane

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
)

// Neighbours is the folder of the programs that .ci/neighbours installs: $BARNABAS_NEIGHBOURS, or
// barnabas-neighbours in the folder for temporary files.
func Neighbours(t testing.TB) string {
	t.Helper()
	root := neighboursFolder()
	_, err := os.Stat(root)
	Need(t, err == nil, "the operators' programs in "+root+" (.ci/neighbours brings them)")
	return root
}

// Helm returns the path of the helm that .ci/helm installs among the neighbours, or else of the one
// on the PATH.
func Helm(t testing.TB) string {
	t.Helper()
	path := filepath.Join(neighboursFolder(), "helm", "bin", "helm")
	if _, err := os.Stat(path); err != nil {
		return Program(t, "helm")
	}
	Long(t)
	return path
}

func neighboursFolder() string {
	return cmp.Or(os.Getenv("BARNABAS_NEIGHBOURS"), filepath.Join(os.TempDir(), "barnabas-neighbours"))
}
