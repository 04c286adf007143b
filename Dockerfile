# Two images; see docs/containers.md.
#   docker build -t barnabas .                                  minimal: the binary and CA certificates
#   docker build -t barnabas:compatible --target compatible .   in place of cp-kafka, Bitnami's image and others
# With --build-arg BINARY=FILE, a static binary in the context is used instead of compiling one.
ARG BUILD_IMAGE=golang:1.27
ARG BASE_IMAGE=debian:bookworm-slim

FROM ${BUILD_IMAGE} AS build
ARG BINARY
WORKDIR /src
COPY . .
RUN mkdir /data /empty && mkdir -m 1777 /empty/tmp && if [ -n "$BINARY" ]; then install "$BINARY" /barnabas; \
    else scripts/build-static.sh /barnabas; fi

FROM ${BASE_IMAGE} AS compatible
COPY --from=build /barnabas /usr/bin/barnabas
COPY packaging/image /tmp/image
RUN /tmp/image/install && rm -r /tmp/image
ENV KAFKA_HOME=/opt/kafka BARNABAS_PROBE_SOCKET=/dev/shm/barnabas-probe
WORKDIR /home/appuser
# Compose passes an anonymous volume on to a new image only if that declares the same path.
VOLUME /var/lib/kafka/data /kafka /var/lib/zookeeper/data /var/lib/zookeeper/log /data /datalog
EXPOSE 9092
HEALTHCHECK --interval=5s --start-period=5m CMD ["barnabas", "container", "probe", "--if-server"]
ENTRYPOINT ["/docker-entrypoint.sh"]
CMD ["/etc/confluent/docker/run"]

FROM scratch AS minimal
COPY --from=build /barnabas /barnabas
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /data /var/lib/barnabas
# Copied through its parent, /tmp keeps its mode.
COPY --from=build /empty /
# The console keeps its history under HOME. Brokers ignore the hidden directories there.
ENV HOME=/var/lib/barnabas BARNABAS_PROBE_SOCKET=/dev/shm/barnabas-probe
USER 65532:65532
VOLUME /var/lib/barnabas
EXPOSE 9092
HEALTHCHECK --interval=5s --start-period=5m CMD ["/barnabas", "container", "probe", "--if-server"]
ENTRYPOINT ["/barnabas"]
CMD ["container", "start"]
