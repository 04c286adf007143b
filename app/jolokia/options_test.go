package jolokia

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const agent = "-javaagent:/opt/jolokia-jvm-1.7.2.jar"

func TestOptionsOfTheAgent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "jolokia.properties")
	require.NoError(t, os.WriteFile(file, []byte("port=1\nuser=u\npassword=p\nprotocol=http\ndebug=true"), 0o600))
	for options, want := range map[string]*Settings{
		"-javaagent:/jolokia/other.jar=port=1": nil,
		agent:                                  {Address: "localhost:8778", Context: "/jolokia"},
		agent + `=host=*,agentContext=/,user=u,password=a\,b=c`: {Address: ":8778", User: "u", Password: "a,b=c"},
		agent + "=port=2,config=" + file:                        {Address: "localhost:2", Context: "/jolokia", User: "u", Password: "p"},
		agent + " -Djolokia.user=u -Djolokia.password=p":        {Address: "localhost:8778", Context: "/jolokia", User: "u", Password: "p"},
	} {
		got, err := FromJavaOptions(options)
		require.NoError(t, err, options)
		assert.Equal(t, want, got, options)
	}
}

func TestARestrictionThatCannotBeAppliedKeepsThePortClosed(t *testing.T) {
	for arguments, reason := range map[string]string{
		"protocol=https": "protocol", "policyLocation=file:///p.xml": "policyLocation", "restrictorClass=a.B": "restrictorClass",
		"authMode=jaas": "authMode", "user=u": "both", "user=,password=": "both", "user=u,password=[[abc]]": "encrypted",
		"user=u,password=${env:P}": "placeholders", "config=missing": "missing", "port=x": "not a port", "host": "NAME=VALUE",
	} {
		got, err := FromJavaOptions(agent + "=" + arguments)
		assert.Nil(t, got, arguments)
		assert.ErrorContains(t, err, reason, arguments)
	}
	t.Setenv("JOLOKIA_POLICY_LOCATION", "file:///p.xml")
	_, err := FromJavaOptions(agent)
	assert.ErrorContains(t, err, "policyLocation")
}
