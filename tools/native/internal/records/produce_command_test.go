package records

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestProduceWritesOnlyToItsPartition(t *testing.T) {
	c, orders := withTopic(t, 2)
	c.CreateTopic(orders+"-eu", 1)
	in := c.WithInput("x:1:2\ny:\n")
	assert.Contains(t, in.Must(0, "produce --dry-run "+orders).Stdout, "Would produce 2 records")
	for _, flags := range []string{"--input csv", "--keep-partition", "--partition=-1", "--header a", "--header =b", "--input json-rows --key-separator :", "--input json-rows --keep-partition --partition 0"} {
		in.Must(command.WrongUsage, "produce "+orders+" "+flags)
	}
	in.Must(command.NotFound, "produce "+c.Name("order"))

	var d producedDocument
	in.Must(0, "produce -o json --key-separator : --header a=b=c "+orders+":1").Decode(&d)
	assert.Equal(t, producedDocument{Version: d.Version, Topic: orders, Records: 2, Partitions: map[string]int64{"1": 2}}, d)
	c.WithInput("z\t3\n").Must(0, `produce --key-separator \t --partition 1 `+orders)
	assert.Equal(t, "1 x=1:2/a=b=c;1 y=/a=b=c;1 z=3/;", c.Must(0, "consume "+orders, "-f", "%p %k=%v/%h;").Stdout)
	assert.Empty(t, c.Values(orders+"-eu", 0))
	assert.Equal(t, []string{"orders", "orders-eu"}, c.Topics())
}

func TestProduceFailsAtABadLineOrARefusal(t *testing.T) {
	c, orders := withTopic(t, 1)
	assert.Contains(t, c.WithInput("a:1\nb\nc:3\n").Must(command.Failed, "produce --key-separator : "+orders).Stderr, "line 2: the key separator")
	c.WithInput(`{"value":"v"}`).Must(command.Failed, "produce --input json-rows --keep-partition "+orders)
	c.Fail(commandtest.Requests{API: "Produce", Topic: orders}, "INVALID_RECORD")
	assert.Contains(t, c.WithInput("4\n").Must(command.Failed, "produce "+orders).Stdout, "Produced 0 records to "+orders+"; 1 failed")
	assert.Equal(t, []string{"1"}, c.Values(orders, 0))
}

func TestALineThatTheBrokerRefusesFailsAlone(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	users := c.Name("users")
	c.CreateTopic(users, 1, "cleanup.policy=compact")
	const rows = `{"key":"a","value":"1"}` + "\n" + `{"value":"no key"}`
	assert.Contains(t, c.WithInput(rows).Must(command.Failed, "produce --input json-rows "+users).Stdout, "Produced 1 record to "+users+"; 1 failed")
	assert.Equal(t, []string{"1"}, c.Values(users, 0))
}
