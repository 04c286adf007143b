package chaos

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/integration/history"
	"barnabas/integration/lane"
)

const (
	javaPerTransaction = 200
	// javaPause is the pause between two runs of the copier, since JVM startup is most of a run's
	// cost.
	javaPause = 2 * time.Second
	// javaRunTimeout is the time after which a run is killed. The final check reports records that
	// were never copied.
	javaRunTimeout = time.Minute
)

// javaCopiers are runs of Apache Kafka's TransactionalMessageCopier, which aborts a third of its
// transactions.
func javaCopiers(t testing.TB) copierLibrary {
	java, jars := lane.Java(t), lane.KafkaJars(t, "3.9.1")
	return copierLibrary{topic: "copied-by-java", copiers: 1, verbatim: true, run: func(c *copiers, number uint32) {
		for c.ctx.Err() == nil {
			c.countError(c.runJava(java, jars, number))
			select {
			case <-c.ctx.Done():
			case <-time.After(javaPause):
			}
		}
	}}
}

// runJava runs the Java copier once. The copier exits when it has copied the records that existed
// when it got its assignment. One run in four is killed at a random time. The next run then waits
// until the group has removed the killed member, and ends that member's open transaction.
func (c *copiers) runJava(java, jars string, number uint32) error {
	limit := javaRunTimeout
	if rand.IntN(4) == 0 {
		limit = rand.N(5 * time.Second)
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, java, "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-cp",
		jars+"/*", "org.apache.kafka.tools.TransactionalMessageCopier",
		"--broker-list", strings.Join(c.targetCluster.Seeds(), ","), "--input-topic", loadTopic, "--input-partition", "0",
		"--output-topic", c.name, "--consumer-group", c.name, "--group-mode", "--use-group-metadata",
		"--transactional-id", c.id(number), "--transaction-size", strconv.Itoa(javaPerTransaction), "--transaction-timeout",
		strconv.FormatInt(transactionTimeout.Milliseconds(), 10),
		"--enable-random-aborts")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	lane.Bind(cmd)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	c.readJavaOutput(bufio.NewScanner(out), number)
	err = cmd.Wait()
	switch {
	case err == nil || c.ctx.Err() != nil:
		return nil
	case ctx.Err() != nil:
		return errors.New("killed")
	}
	return fmt.Errorf("%w: %s", err, exception(stderr.String()))
}

// readJavaOutput records a committed transaction whenever the copier prints a higher
// totalProcessed.
func (c *copiers) readJavaOutput(lines *bufio.Scanner, number uint32) {
	for processed := 0; lines.Scan(); {
		var said struct {
			Processed int `json:"totalProcessed"`
		}
		if json.Unmarshal(lines.Bytes(), &said) == nil && said.Processed > processed {
			processed = said.Processed
			c.mu.Lock()
			c.transactions = append(c.transactions, history.Transaction{ID: c.id(number), Fate: history.Done})
			c.mu.Unlock()
		}
	}
}

// exception is the name of the last exception in a stack trace.
func exception(trace string) (name string) {
	for line := range strings.Lines(trace) {
		for _, word := range strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == ':' || r == '\n' }) {
			if strings.HasSuffix(word, "Exception") {
				name = word
			}
		}
	}
	return name
}
