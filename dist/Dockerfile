# docker build -f dist/Dockerfile -t lictor .
# docker run --rm -p 127.0.0.1:8500:8500 -p 127.0.0.1:8600:8600/udp -p 127.0.0.1:8600:8600/tcp lictor
# docs/operations/containers.md lists the variables and paths.
FROM docker.io/library/golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
COPY cmd/lictor-k8s/go.mod cmd/lictor-k8s/go.sum cmd/lictor-k8s/
COPY cmd/lictor-discover/go.mod cmd/lictor-discover/go.sum cmd/lictor-discover/
RUN go mod download && go -C cmd/lictor-k8s mod download && go -C cmd/lictor-discover mod download
COPY . .
# The build context has no .git, so `lictor version` gets these from --build-arg.
ARG COMMIT
ARG DATE
RUN make build build-k8s build-discover COMMIT="$COMMIT" DATE="$DATE" && dist/licenses >THIRD_PARTY_LICENSES

FROM docker.io/library/alpine:3.22
# Existing volumes and commands depend on user 65532, /data, /etc/lictor.d and /lictor.
RUN apk add --no-cache ca-certificates curl iptables jq tini \
 && echo 'lictor:x:65532:65532::/data:/sbin/nologin' >> /etc/passwd \
 && echo 'lictor:x:65532:' >> /etc/group \
 && mkdir -p /data /etc/lictor.d /consul/data /consul/config /run/lictor /var/backups/lictor \
 && chown -R 65532:65532 /data /etc/lictor.d /consul /run/lictor /var/backups/lictor \
 && ln -s /lictor /bin/lictor \
 && ln -s /lictor /bin/consul \
 && ln -s /lictor /usr/local/bin/docker-entrypoint.sh \
 && ln -s /lictor /usr/local/bin/lictor-healthcheck
COPY --from=build /src/bin/lictor /lictor
COPY --from=build /src/bin/lictor-k8s /usr/local/bin/lictor-k8s
COPY --from=build /src/bin/lictor-discover /usr/local/bin/lictor-discover
COPY --from=build /src/LICENSE /src/THIRD_PARTY_LICENSES /usr/share/doc/lictor/
USER 65532:65532
VOLUME /data /consul/data
EXPOSE 8300 8301/tcp 8301/udp 8302/tcp 8302/udp 8500 8600/tcp 8600/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=1m CMD ["/usr/local/bin/lictor-healthcheck"]
# tini forwards signals and reaps the orphans of script checks; -s also does so when it is not process 1.
ENTRYPOINT ["/sbin/tini", "-s", "--", "/usr/local/bin/docker-entrypoint.sh"]
# A single server, reachable from outside the container.
CMD ["agent", "-server", "-bootstrap-expect=1", "-data-dir=/data", "-client=0.0.0.0", "-config-dir=/etc/lictor.d"]
