# The image of Troupe. "go run ./cmd/release" copies this file, the archive and the programs to dist/container.
#
#   docker build --tag troupe dist/container
#   docker run --publish 9092:9092 troupe
FROM scratch
ARG TARGETPLATFORM
# The archive has /tmp, root certificates, /data, and the directories for records of Kafka's images.
ADD rootfs.tar /
# Only BuildKit sets TARGETPLATFORM. A default would put the wrong program into the images for other processors.
COPY ["${TARGETPLATFORM:?install Docker buildx, or add --build-arg TARGETPLATFORM=linux/amd64 or linux/arm64}/troupe", "/usr/bin/troupe"]
USER 65532:65532
VOLUME /data

# These defaults rank below all flags, variables and files. The broker listens on the advertised ports, unless listeners are set.
# With TROUPE_IMAGE_ROOT, it also uses volumes and files that are mounted at the paths of Kafka's images.
ENV PATH=/usr/bin \
    TROUPE_IMAGE_ROOT=/ \
    TROUPE_DEFAULT_LOG_DIRS=/data \
    TROUPE_DEFAULT_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092 \
    TROUPE_DEFAULT_ADMIN_LISTENER=0.0.0.0:9644
# Port 8081 is for the schema registry, which TROUPE_SCHEMA_REGISTRY_LISTEN=0.0.0.0:8081 turns on.
EXPOSE 9092 7946 7946/udp 9644 8081

HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["troupe", "broker", "--is-ready"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["troupe"]
CMD ["broker"]
