#!/bin/sh
set -e
getent group barnabas >/dev/null || groupadd --system barnabas
getent passwd barnabas >/dev/null ||
	useradd --system --gid barnabas --home-dir /var/lib/barnabas --no-create-home --shell /usr/sbin/nologin --comment Barnabas barnabas
