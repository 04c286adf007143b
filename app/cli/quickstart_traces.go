package cli

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
)

// This file finds a cluster's brokers and ports in what they have left in the data directory.

var (
	brokerDirName = regexp.MustCompile(`^broker-([1-9]\d{0,3})$`)
	brokerLogName = regexp.MustCompile(`^broker-([1-9]\d{0,3})\.log$`)

	startingLine   = regexp.MustCompile(`msg="Starting Barnabas .*ZooKeeper: 127\.0\.0\.1:(\d{1,5})"`)
	consoleLine    = regexp.MustCompile(`msg="Serving the web console at https?://127\.0\.0\.1:(\d{1,5})/`)
	registeredLine = regexp.MustCompile(`msg="Registered broker 1 .*://127\.0\.0\.1:(\d{1,5})`)
)

// numberIn returns the number that a pattern captures, or 0.
func numberIn(text string, pattern *regexp.Regexp) int {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return 0
	}
	n, _ := strconv.Atoi(match[1]) // the patterns capture a few digits
	return n
}

// idsIn returns the broker ids in the names of a data directory.
func idsIn(data string, name *regexp.Regexp) (ids []int) {
	entries, _ := os.ReadDir(data) // checkData reports what is wrong with the directory
	for _, e := range entries {
		if id := numberIn(e.Name(), name); id != 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// brokersWithData returns the brokers whose log directories a broker has used.
func brokersWithData(data string) []int {
	return slices.DeleteFunc(idsIn(data, brokerDirName), func(id int) bool {
		_, err := os.Stat(filepath.Join(brokerDir(data, id), "meta.properties"))
		return errors.Is(err, fs.ErrNotExist)
	})
}

// layoutOfRelease derives the layout of a directory without the file, as releases up to 1.2.0 leave
// it. A broker whose log directory was deleted still has its output, and may have replicas assigned.
func layoutOfRelease(data string) layout {
	l := portsOfLastRun(brokerLog(data, 1))
	l = l.withBrokers(slices.Concat(brokersWithData(data), idsIn(data, brokerLogName)))
	l.ReplicationFactor = min(len(l.Brokers), maxReplicationFactor)
	return l
}

// portsOfLastRun returns a layout with the ports of the last start in broker 1's output, or with
// the default ports. Those releases wrote the output to a file only if there were several brokers.
func portsOfLastRun(path string) layout {
	last := newLayout(defaultPort, defaultZooKeeperPort, defaultConsolePort)
	file, err := os.Open(path)
	if err != nil {
		return last
	}
	defer file.Close()
	run := last
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if port := numberIn(lines.Text(), startingLine); port != 0 {
			run = newLayout(0, port, 0)
		}
		if port := numberIn(lines.Text(), consoleLine); port != 0 {
			run.ConsolePort = port
		}
		if port := numberIn(lines.Text(), registeredLine); port != 0 {
			last = newLayout(port, run.ZooKeeperPort, run.ConsolePort)
		}
	}
	return last
}
