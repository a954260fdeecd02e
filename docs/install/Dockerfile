# docker build -f docs/install/Dockerfile -t cluster .     (from the top of the repository)
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --release --locked --package cluster-service --package cluster-ctl --package cluster-follow

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 1000 --groups users --home-dir /data/ipfs-cluster ipfs \
    && install -d -o ipfs -g ipfs /data/ipfs-cluster
COPY --from=build /source/target/release/cluster-service /source/target/release/cluster-ctl /source/target/release/cluster-follow /usr/local/bin/
COPY docs/install/entrypoint.sh /usr/local/bin/entrypoint.sh
RUN for name in service ctl follow; do ln -s "cluster-$name" "/usr/local/bin/ipfs-cluster-$name"; done
# The script starts as root, gives the peer's folder to the user ipfs, and continues as that user. The user has the same ID
# as in Go IPFS Cluster's image.
ENV IPFS_CLUSTER_PATH=/data/ipfs-cluster
VOLUME /data/ipfs-cluster
# The gateway of an embedded node, the REST API, the IPFS proxy, and the port for other peers.
EXPOSE 8080 9094 9095 9096
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/entrypoint.sh"]
CMD ["daemon"]
