package host

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	localBroker = "localhost:9092"

	// hardening is what sites add to a unit to satisfy "systemd-analyze security".
	hardening = `[Service]
ProtectSystem=strict
ProtectHome=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
ProtectControlGroups=yes
ProtectClock=yes
ProtectHostname=yes
ProtectProc=invisible
ProcSubset=pid
PrivateTmp=yes
PrivateDevices=yes
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
LockPersonality=yes
MemoryDenyWriteExecute=yes
RemoveIPC=yes
CapabilityBoundingSet=
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
MemoryMax=128M
`
)

// installed is a host with the .deb, whose broker and ZooKeeper run under systemd.
type installed struct {
	*guest
	records string // of the topic "orders", one a line
}

// TestPackage follows docs/install.md. Each case can run without the others.
func TestPackage(t *testing.T) {
	h := &installed{guest: newGuest(t, withSystemd)}
	here(t, "go", "run", "./packaging", "-targets", "linux/amd64", "-out", h.share("dist"))
	h.boot(t)
	h.showOnFailure(t, "journalctl -u barnabas -u barnabas-zookeeper -n 60 -o cat")

	h.run(t, "apt-get install -y /share/dist/barnabas_*_amd64.deb")
	assert.Equal(t, "inactive\n", h.state(t), "installing starts nothing")
	// The broker warns that it does not read a log4j config.
	h.run(t, `echo KAFKA_OPTS=-Dlog4j.configuration=file:/etc/kafka/log4j.properties >/etc/default/barnabas
		systemctl enable --now barnabas-zookeeper
		systemctl enable --now barnabas
		barnabas topic create orders --partitions 1`)
	assert.Equal(t, "barnabas\n", h.run(t, `ps -o user= -p "$(systemctl show -P MainPID barnabas)"`))
	h.roundTrip(t, "installed")
	h.note(t, "installed")

	t.Run("journal", h.testJournal)
	t.Run("kill", h.testKill)
	t.Run("reboot", h.testReboot)
	t.Run("hardening", h.testHardening)
	t.Run("removal", h.testRemoval)
}

func (h *installed) state(t *testing.T) string {
	return h.run(t, "systemctl show -P ActiveState barnabas")
}

// roundTrip adds a record, and requires that the broker has all earlier ones too.
func (h *installed) roundTrip(t *testing.T, value string) {
	t.Helper()
	h.run(t, "echo "+value+" | barnabas produce orders")
	h.records += value + "\n"
	require.Equal(t, h.records, h.run(t, `barnabas consume orders -f '%v\n'`))
}

func (h *installed) testJournal(t *testing.T) {
	const journal = "journalctl --sync; journalctl _SYSTEMD_UNIT=barnabas.service -o cat "
	warnings := h.run(t, journal+"-p warning")
	assert.Contains(t, warnings, "The log4j config")
	assert.NotContains(t, warnings, "level=info")
	infos := h.run(t, journal+"-p info..info")
	assert.Contains(t, infos, "started (kafka.server.KafkaServer)")
	assert.NotContains(t, infos, "level=warning")
	for line := range strings.Lines(warnings + infos) {
		assert.False(t, strings.HasPrefix(line, "<"), "the journal shows the priority as text: %s", line)
	}
}

func (h *installed) testKill(t *testing.T) {
	// The session's timeout is 18 s, so within 4 s only the session watchdog can have ended it.
	h.run(t, `kill -KILL "$(systemctl show -P MainPID barnabas)"
		await 4 'barnabas zookeeper-shell localhost:2181 ls /brokers/ids | grep -xF "[]"'
		await 60 '[ "$(systemctl show -P NRestarts barnabas)" = 1 ] && systemctl -q is-active barnabas'`)
	h.roundTrip(t, "killed")
	h.awaitHealthy(t, localBroker)
}

func (h *installed) testReboot(t *testing.T) {
	h.reboot(t)
	h.run(t, "await 120 'systemctl -q is-active barnabas'")
	assert.Contains(t, h.run(t, "cat /var/log/barnabas/server.log"), "shut down completed", "the broker stopped in order")
	h.roundTrip(t, "rebooted")
	h.awaitHealthy(t, localBroker)
}

func (h *installed) testHardening(t *testing.T) {
	h.run(t, "install -D -m 644 /dev/stdin /etc/systemd/system/barnabas.service.d/hardening.conf <<'END'\n"+hardening+"END\n"+
		"systemctl daemon-reload; timeout 120 systemctl restart barnabas")
	assert.Regexp(t, `Seccomp:\s+2`, h.run(t, `cat "/proc/$(systemctl show -P MainPID barnabas)/status"`))
	h.roundTrip(t, "hardened")
	h.awaitHealthy(t, localBroker)
}

func (h *installed) testRemoval(t *testing.T) {
	h.run(t, "apt-get remove -y barnabas")
	assert.Equal(t, "inactive\n", h.state(t))
	assert.Empty(t, h.run(t, "pgrep -u barnabas || true"))
	h.run(t, "grep -q installed /var/lib/barnabas/kafka-logs/orders-0/*.log")
}
