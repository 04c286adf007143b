# The leader freezes, restarts and is killed under a console producer with its defaults. Each line is stored
# once and in order.
# brokers: 3
# config: zookeeper.session.timeout.ms=6000
# config: auto.leader.rebalance.enable=false
# state: no records
setup barnabas topic create lines --partitions 1 --replication-factor 3 --config min.insync.replicas=2
seq -f '%099g' 20000 >lines
mkfifo input
exec {typed}<>input
begin producer kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic lines <input {typed}>&-
address=BROKER1
describe() { barnabas kafka-topics --bootstrap-server "${!address}" --describe --topic lines; }
in_sync() { describe | grep -E 'Isr: [0-9],[0-9],[0-9]'; }
stored() { barnabas kafka-get-offsets --bootstrap-server "${!address}" --topic lines | awk -F: -v n="$1" '$3 >= n { found = 1 } END { exit !found }'; }
type_lines() { sed -n "$1,$2p" lines >&"$typed"; }
type_lines 1 2000
eventually stored 2000
typed_lines=2000
for fault in freeze:thaw stop:start kill:start; do
	eventually in_sync
	leader=$(describe | grep -o 'Leader: [0-9]' | cut -d' ' -f2)
	address=BROKER$((leader % 3 + 1))
	type_lines $((typed_lines + 1)) $((typed_lines + 3000))
	cluster "${fault%:*}" "$leader"
	type_lines $((typed_lines + 3001)) $((typed_lines += 6000))
	eventually stored $typed_lines
	cluster "${fault#*:}" "$leader"
done
exec {typed}>&-
finish producer
eventually in_sync
barnabas consume lines -f '%v\n' | cmp - lines && echo "each line is stored once"
