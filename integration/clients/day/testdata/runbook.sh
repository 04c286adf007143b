#!/bin/sh
# runbook.sh FOLDER PROCEDURE: the commands of docs/mirroring.md, failover.md, backup.md and disasters.md.
# EAST and WEST are the clusters' addresses, LINK is east's address for west, and BACKUP is the store.
set -eu
cd "$1"

barnabas() {
	echo "\$ barnabas $*"
	"$BARNABAS" "$@"
}

mirror_file() { # NAME ADDRESS
	cat >"$1.yaml" <<END
name: $1
source:
  bootstrap-server: $2
topics: ['.*']
END
}

case $2 in
set_up)
	mkdir "$BACKUP"
	mirror_file east "$LINK"
	barnabas mirror create east.yaml --bootstrap-server "$WEST" --dry-run
	barnabas mirror create east.yaml --bootstrap-server "$WEST"
	;;
accept_losses)
	barnabas log clear-loss --topic invoices --bootstrap-server "$EAST" --yes
	barnabas mirror resume east --accept-loss --topic invoices --topic receipts --bootstrap-server "$WEST" --yes
	;;
begin_drill)
	barnabas mirror drill start east --bootstrap-server "$WEST" --yes
	;;
end_drill)
	barnabas mirror drill end east --bootstrap-server "$WEST" --yes
	;;
fail_over)
	barnabas mirror failover east --bootstrap-server "$WEST" --yes
	;;
fail_back)
	mirror_file west "$WEST"
	barnabas mirror failback west.yaml --bootstrap-server "$EAST" --dry-run
	barnabas mirror failback west.yaml --bootstrap-server "$EAST" --yes
	;;
after_power_cut)
	barnabas log clear-loss --all --bootstrap-server "$EAST" --yes
	;;
promote_east)
	barnabas mirror promote west --bootstrap-server "$EAST" --yes
	barnabas mirror delete west --bootstrap-server "$EAST" --yes
	barnabas mirror delete east --bootstrap-server "$WEST" --yes
	barnabas mirror failback east.yaml --bootstrap-server "$WEST" --yes
	;;
last_backup)
	barnabas backup run "$BACKUP" --once --bootstrap-server "$EAST"
	barnabas backup status "$BACKUP"
	barnabas backup verify "$BACKUP"
	;;
restore)
	barnabas backup restore "$BACKUP" --bootstrap-server "$EAST" --dry-run
	barnabas backup restore "$BACKUP" --bootstrap-server "$EAST" --yes
	;;
*)
	echo "unknown procedure: $2" >&2
	exit 2
	;;
esac
