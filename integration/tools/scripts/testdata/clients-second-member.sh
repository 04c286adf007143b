# A second member joins while the first one's reader is slow. No record is printed twice.
# state: no records
setup barnabas topic create lines --partitions 2
seq -f '%0999g' 1000 | setup barnabas produce lines:0
seq -f '%0999g' 1001 2000 | setup barnabas produce lines:1
consume=(kafka-console-consumer --bootstrap-server "$BOOTSTRAP" --topic lines --group pair --from-beginning
	--consumer-property heartbeat.interval.ms=100)
mkfifo pipe
: >first.lines
while read -r line; do
	echo "$line" >>first.lines
	[ -e joined ] || sleep 0.02
done <pipe &
reader=$!
begin first bash -c 'exec "$@" >pipe' - "${consume[@]}"
eventually test -s first.lines
begin second "${consume[@]}"
both() { barnabas group describe pair --no-findings | grep 'Stable  members 2'; }
eventually both
touch joined
all() { test "$(sort -u first.lines second.out | wc -l)" = 2000; }
eventually all
signal TERM first
signal TERM second
finish first
finish second true
wait "$reader"
cat first.lines second.out | wc -l
