#!/bin/sh
# The data, the logs and the user that owns them are kept, even by a purge.
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
