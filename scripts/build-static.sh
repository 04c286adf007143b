#!/bin/sh
# build-static.sh FILE, in the project's root: builds the image's binary, which must stay below 30 MB.
# The tags drop manual pages and HTTP/2, which nothing uses. Packages outside the broker's produce
# and fetch paths are built without inlining, and functions are aligned to 16 bytes instead of 32.
out=${1:?the file to write is needed}
set --
for cold in barnabas/admin barnabas/tools barnabas/config barnabas/internal barnabas/ssl barnabas/kerberos barnabas/oauth barnabas/textfile \
	barnabas/zkstate/embedded go.etcd.io github.com/prometheus github.com/twmb/franz-go/pkg/kadm github.com/twmb/franz-go/pkg/kgo \
	github.com/go-jose github.com/jcmturner github.com/urfave google.golang.org/protobuf gopkg.in html net/http text; do
	set -- "$@" "-gcflags=$cold/...=-l"
done
CGO_ENABLED=0 exec go build -trimpath -tags urfave_cli_no_docs,nethttpomithttp2 "$@" -ldflags '-s -w -funcalign=16' -o "$out" .
