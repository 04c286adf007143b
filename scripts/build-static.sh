#!/bin/sh
# build-static.sh FILE, in the project's root: builds the binary of the image, which is to stay below 30 MB.
# The tags leave out what nothing here calls: manual pages, and HTTP/2. Functions are not inlined in packages that no record passes on its way through a broker.
out=${1:?the file to write is needed}
set --
for cold in barnabas/admin barnabas/tools barnabas/config barnabas/internal barnabas/ssl barnabas/kerberos barnabas/oauth barnabas/textfile \
	barnabas/zkstate/embedded go.etcd.io github.com/prometheus github.com/twmb/franz-go/pkg/kadm github.com/twmb/franz-go/pkg/kgo \
	github.com/go-jose github.com/jcmturner github.com/urfave google.golang.org/protobuf gopkg.in html net/http text; do
	set -- "$@" "-gcflags=$cold/...=-l"
done
CGO_ENABLED=0 exec go build -trimpath -tags urfave_cli_no_docs,nethttpomithttp2 "$@" -ldflags '-s -w' -o "$out" .
