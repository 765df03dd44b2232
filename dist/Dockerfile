# docker build -f dist/Dockerfile -t lictor .
# docker run --rm -p 8500:8500 -p 8600:8600/udp -p 8600:8600/tcp lictor
# docker run -d --network host -v lictor:/data -v /etc/lictor.d:/etc/lictor.d:ro lictor agent -config-dir=/etc/lictor.d -data-dir=/data
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN make build && mkdir -p /root-of-image/data /root-of-image/etc/lictor.d /root-of-image/tmp && chmod 1777 /root-of-image/tmp \
 && printf 'lictor:x:65532:65532::/data:/sbin/nologin\n' > /root-of-image/etc/passwd \
 && printf 'lictor:x:65532:\n' > /root-of-image/etc/group

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /root-of-image/ /
COPY --from=build /src/bin/lictor /lictor
USER 65532:65532
VOLUME /data
EXPOSE 8300 8301/tcp 8301/udp 8302/tcp 8302/udp 8500 8600/tcp 8600/udp
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s CMD ["/lictor", "info"]
ENTRYPOINT ["/lictor"]
# A single server, reachable from outside the container.
CMD ["agent", "-server", "-bootstrap-expect=1", "-data-dir=/data", "-client=0.0.0.0", "-config-dir=/etc/lictor.d"]
