#!/bin/sh
# On removal, as opposed to an upgrade, dpkg passes "remove" and rpm passes 0.
set -e
case "$1" in
remove | 0)
	if [ -d /run/systemd/system ]; then
		systemctl disable --now barnabas-backup.service || true
		# The broker needs ZooKeeper for its controlled shutdown.
		systemctl disable --now barnabas.service || true
		systemctl disable --now barnabas-zookeeper.service || true
	fi
	;;
esac
