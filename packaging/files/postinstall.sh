#!/bin/sh
# Nothing is started or restarted: the brokers of a cluster must restart one at a time.
set -e
# The package does not own these directories, so that removing it leaves them.
for dir in /var/lib/barnabas /var/log/barnabas; do
	[ -e "$dir" ] || install -d -o barnabas -g barnabas -m 0750 "$dir"
done
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
