# A static image: the binary, the authorities by which an issuer of bearer tokens is trusted, and no root.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN scripts/build-static.sh /barnabas && mkdir -p /data && chown 65532:65532 /data

FROM scratch
COPY --from=build /barnabas /barnabas
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /data /var/lib/barnabas
USER 65532:65532
VOLUME /var/lib/barnabas
EXPOSE 9092
ENTRYPOINT ["/barnabas"]
CMD ["broker", "--override", "log.dirs=/var/lib/barnabas/logs"]
