package embedded

import (
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
)

// The keys of ZooKeeper 3.8 that the embedded server does not implement. One that restricts access
// or changes the server's role fails the startup; the others are reported as having no effect.
// docs/zookeeper.md lists both kinds.

// unsupportedKey is a key that is accepted only with the values that leave its feature off.
type unsupportedKey struct {
	key      string
	harmless []string // the accepted values, compared case-insensitively; "" is accepted too
	why      string
}

var (
	off  = []string{"false"}
	zero = []string{"0", "-1"}
)

const noQuorumSecurity = "the servers of an embedded ensemble neither encrypt nor authenticate their own traffic, " +
	"so only a firewall protects their two ports"

var unsupportedKeys = []unsupportedKey{
	{"sslQuorum", off, noQuorumSecurity},
	{"portUnification", off, noQuorumSecurity},
	{"quorum.auth.enableSasl", off, noQuorumSecurity},
	{"quorum.auth.serverRequireSasl", off, noQuorumSecurity},
	{"quorum.auth.learnerRequireSasl", off, noQuorumSecurity},
	{"peerType", []string{"participant"}, "all servers of an embedded ensemble vote"},
	{"observerMasterPort", zero, "there are no observers"},
	{"oraclePath", nil, "only a majority of the servers forms a quorum"},
	{"readonlymode.enabled", off, "a server without a quorum serves no reads"},
	{"client.portUnification", off, "clientPort is plaintext only, and TLS needs secureClientPort"},
	{"enforceQuota", off, "quotas are not enforced"},
	{"connection_throttle_tokens", zero, "the rate of new connections is not limited, only their number (maxCnxns, maxClientCnxns)"},
	{"audit.enable", off, "there is no audit log"},
	{"db.autocreate", []string{"true"}, "an empty dataDir always gets a new database"},
	{"DigestAuthenticationProvider.digestAlg", []string{"SHA1", "SHA-1", "SHA"}, "digest ACLs use SHA1"},
	{"serverCnxnFactory", []string{
		"org.apache.zookeeper.server.NIOServerCnxnFactory", "org.apache.zookeeper.server.NettyServerCnxnFactory",
	}, "Java classes cannot be loaded"},
}

// unsupportedWithTLS lists the unsupported keys that are checked only if a TLS port is configured.
var unsupportedWithTLS = []unsupportedKey{
	{"ssl.crl", off, "certificate revocation is not checked"},
	{"ssl.ocsp", off, "certificate revocation is not checked"},
	{"ssl.clientHostnameVerification", off, "a client's certificate is not checked against its host"},
	{"ssl.authProvider", []string{"x509"}, "a client's identity is always the subject of its certificate"},
	{"ssl.context.supplier.class", nil, "Java classes cannot be loaded"},
}

func (u unsupportedKey) check(s *zooCfg, name, value string) {
	if value != "" && !slices.ContainsFunc(u.harmless, func(h string) bool { return strings.EqualFold(h, value) }) {
		s.fail("%s=%.100s is not supported: %s. Remove it, or use Apache ZooKeeper", name, value, u.why)
	}
}

func (s *zooCfg) refuse(keys []unsupportedKey) {
	for _, u := range keys {
		u.check(s, s.keyAsWritten(u.key), s.value(u.key))
	}
}

// keysWithoutEffect are keys that configure parts that the embedded server does not have, or
// features that are disabled or refused. A trailing * matches any suffix.
var keysWithoutEffect = strings.Fields(`
	snapCount snapSizeLimitInKb snapshotSizeFactor snapshot.* preAllocSize txnLogSizeLimitInKb commitLogCount
	autopurge.* forceSync forceSnapshotSync fsync.* syncEnabled flushDelay maxWriteQueuePollTime maxBatchSize digest.enabled
	closeSessionTxn.enabled serializeLastProcessedZxid.enabled

	initLimit syncLimit electionAlg electionPortBindRetry standaloneEnabled leaderServes cnxTimeout quorumCnxnTimeoutMs
	connectToLearnerMasterLimit leaderConnectDelayDuringRetryMs tcpKeepAlive fastleader.* leader.* learner.* follower.*
	observer.* observerMaster.* multiAddress.* quorum.* sslQuorumReloadCertFiles localSessionsEnabled
	localSessionsUpgradingEnabled forward_learner_requests_to_commit_processor_disabled enableEagerACLCheck

	clientPortListenBacklog clientTcpKeepAlive globalOutstandingLimit largeRequestMaxBytes largeRequestThreshold
	throttled_op_wait_time request_throttle* request_stale_* connection_throttle_* nio.* netty.* commitProcessor.*
	maxResponseCacheSize maxGetChildrenResponseCacheSize intBufferStartingSizeBytes jute.maxbuffer.extrasize
	watchManagerName watcherClean* maxInProcessingDeadWatchers bitHashCacheSize znode.container.* emulate353TTLNodes

	admin.* metricsProvider.* jvm.pause.* jmx.* messageTracker.* pathStats.* audit.impl.class log.* root.logger console.*

	ssl.* fips-mode kerberos.* kinit security.auth_to_local requireKerberosConfig jaasLoginRenew ensembleAuthName
	enforce.auth.enabled enforce.auth.schemes SASLAuthenticationProvider.superPassword

	sasl.client* client.secure clientCnxnSocket server.principal server.realm request.timeout disableAutoWatchReset
`)

func hasNoEffect(key string) bool {
	return slices.Contains(fileOnlyKeys, key) || slices.ContainsFunc(keysWithoutEffect, func(k string) bool {
		prefix, open := strings.CutSuffix(k, "*")
		return k == key || open && strings.HasPrefix(key, prefix)
	})
}

// maxUnknownKeys keeps the log short when the file is not a zoo.cfg at all.
const maxUnknownKeys = 20

// unreadKeys returns the known keys that the parser did not read, and warns of unknown keys.
func (s *zooCfg) unreadKeys() (withoutEffect []string) {
	unknown := 0
	for _, key := range s.keys() {
		switch name := s.keyAsWritten(key); {
		case s.read[key], key == "admin.enableServer" && strings.EqualFold(s.peek(key), "false"):
		case hasNoEffect(key):
			withoutEffect = append(withoutEffect, name)
		case key == "requireClientAuthScheme":
			s.warn("%s has no effect, as in Apache ZooKeeper; sessionRequireClientSASLAuth=true refuses clients without SASL", name)
		default:
			unknown++
			if unknown <= maxUnknownKeys {
				s.warn("unknown key %.100s is ignored%s", name, s.misspellingHint(key))
			}
		}
	}
	if unknown > maxUnknownKeys {
		s.warn("%s ignored", phrase.CountAs(unknown-maxUnknownKeys, "more unknown key is", "more unknown keys are"))
	}
	return withoutEffect
}

// misspellingHint suggests the key that an unknown key was probably meant to be. Like Apache
// ZooKeeper, this server ignores a key in the wrong case or with the prefix "zookeeper.".
func (s *zooCfg) misspellingHint(key string) string {
	key = strings.TrimPrefix(key, "zookeeper.")
	for known := range s.read {
		if strings.EqualFold(known, key) && s.peek(known) == "" {
			return " (did you mean " + known + "?)"
		}
	}
	return ""
}

// caseHint returns a hint for an error message if the file has the missing key in a different case.
func (s *zooCfg) caseHint(missing string) string {
	for key := range s.file {
		if key != missing && strings.EqualFold(key, missing) {
			return " (keys are case-sensitive, and the file has " + key + ")"
		}
	}
	return ""
}
