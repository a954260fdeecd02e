# Three peers, each with a Kubo of its own:
#
#   CLUSTER_SECRET=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n') docker compose -f docs/install/compose.yaml up --build
#   docker compose -f docs/install/compose.yaml exec cluster0 cluster-ctl peers ls
#
# Keep the secret: the same one is needed at every start. The peers find each other by multicast (mDNS) on the network of the
# project. A peer reaches its Kubo through a socket in Kubo's volume (see kubo-socket.sh), so neither Kubo's RPC nor the
# peer's API is open to that network, and each can restart without the other.
x-kubo: &kubo
  image: ipfs/kubo:v0.43.0
  restart: unless-stopped

x-socket: &socket ./kubo-socket.sh:/container-init.d/kubo-socket.sh:ro

# No image name: services that build one tag at the same time collide. They share the build cache.
x-cluster: &cluster
  build:
    context: ../..
    dockerfile: docs/install/Dockerfile
  restart: unless-stopped

x-environment: &environment
  CLUSTER_SECRET: ${CLUSTER_SECRET:?run with the secret of the cluster, see the top of this file}
  CLUSTER_CRDT_TRUSTEDPEERS: "*"
  CLUSTER_MDNSINTERVAL: 1s
  CLUSTER_IPFSHTTP_NODEMULTIADDRESS: /unix/kubo/rpc.sock
  CLUSTER_IPFSPROXY_NODEMULTIADDRESS: /unix/kubo/rpc.sock

services:
  ipfs0:
    <<: *kubo
    volumes: [ipfs0:/data/ipfs, *socket]
  ipfs1:
    <<: *kubo
    volumes: [ipfs1:/data/ipfs, *socket]
  ipfs2:
    <<: *kubo
    volumes: [ipfs2:/data/ipfs, *socket]
  cluster0:
    <<: *cluster
    depends_on: [ipfs0]
    environment: { <<: *environment, CLUSTER_PEERNAME: cluster0 }
    volumes: [cluster0:/data/ipfs-cluster, ipfs0:/kubo:ro]
  cluster1:
    <<: *cluster
    depends_on: [ipfs1]
    environment: { <<: *environment, CLUSTER_PEERNAME: cluster1 }
    volumes: [cluster1:/data/ipfs-cluster, ipfs1:/kubo:ro]
  cluster2:
    <<: *cluster
    depends_on: [ipfs2]
    environment: { <<: *environment, CLUSTER_PEERNAME: cluster2 }
    volumes: [cluster2:/data/ipfs-cluster, ipfs2:/kubo:ro]

volumes:
  ipfs0:
  ipfs1:
  ipfs2:
  cluster0:
  cluster1:
  cluster2:
