# SPDX-License-Identifier: Apache-2.0
# The Kraft image. From the top of the tree: docker build -t kraft -f deploy/Dockerfile .
ARG SUITE=trixie
# For arm64, deploy/release.sh names a base with a cross compiler, which sets DEB_HOST_ARCH and MESON_OPTIONS.
ARG BASE=debian:${SUITE}-slim

FROM ${BASE} AS build
WORKDIR /src
COPY deploy/setup.sh deploy/packages.txt deploy/
RUN deploy/setup.sh build
COPY meson.build meson_options.txt LICENSE ./
COPY core core
COPY net net
COPY raft raft
COPY storage storage
COPY tools tools
COPY deploy/meson.build deploy/build.sh deploy/
COPY deploy/config deploy/config
COPY deploy/systemd deploy/systemd
# deploy/release.sh turns on link-time optimization, which makes the build slower.
ARG LTO=false
RUN deploy/build.sh build $MESON_OPTIONS -Db_lto=$LTO --prefix=/usr --strip && \
    meson install -C build --tags runtime --destdir /image
# Many health checks use `nc -z`, which Debian's BusyBox lacks. jq prints the output of Kafka's scripts.
RUN apt-get install -y --no-install-recommends busybox netcat-openbsd jq
COPY deploy/libraries.sh deploy/
COPY deploy/image deploy/image
RUN bash -ec '. deploy/libraries.sh; install_stripped build/tools/kraft-peers /image/usr/bin/' && deploy/image/assemble.sh /image

FROM scratch
COPY --from=build /image /
# deploy/release.sh adds org.opencontainers.image.revision and .created.
LABEL org.opencontainers.image.title="Kraft" \
      org.opencontainers.image.version="0.8.0" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.description="A replicated log cluster that speaks Apache Kafka's protocol. The label of the licence is Kraft's own. Debian's packages in the image have theirs, among them the GPL, in /usr/share/doc, and their sources in the release's file kraft-VERSION-debian-sources.tar."
ENV PATH=/usr/bin:/opt/kafka/bin \
    DEFAULT_HTTP_LISTENER=0.0.0.0:9404 \
    KRAFT_HEALTH_PROPERTIES=/dev/shm/kraft-server.properties \
    KAFKA_HOME=/opt/kafka \
    KRAFT_BOOTSTRAP_SERVER=localhost:9092
USER 1000
VOLUME /var/lib/kafka/data
EXPOSE 9092 9404
# A container that runs only tools has no node to ask.
HEALTHCHECK --interval=2s --timeout=3s --retries=5 --start-period=30s \
    CMD if [ -e "$KRAFT_HEALTH_PROPERTIES" ]; then exec kraft-server --health; else ! grep -qE 'docker/run|kraft-server|testcontainers' /proc/1/cmdline; fi
CMD ["/etc/kafka/docker/run"]
