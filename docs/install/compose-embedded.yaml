# Three peers, each with an embedded node:
#
#   CLUSTER_SECRET=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n') docker compose -f docs/install/compose-embedded.yaml up --build
#   docker compose -f docs/install/compose-embedded.yaml exec cluster0 cluster-ctl peers ls
#
# Keep the secret: the same one is needed at every start. The peers find each other by multicast (mDNS) on the network of the
# project. Their gateways are at http://127.0.0.1:8080, 8081 and 8082 of this machine.

# Without a name of its own, this project would take over the volumes of compose.yaml.
name: cluster-embedded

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
  IPFS_CLUSTER_IPFS: embedded

services:
  cluster0:
    <<: *cluster
    environment: { <<: *environment, CLUSTER_PEERNAME: cluster0 }
    ports: ["127.0.0.1:8080:8080"]
    volumes: [cluster0:/data/ipfs-cluster]
  cluster1:
    <<: *cluster
    environment: { <<: *environment, CLUSTER_PEERNAME: cluster1 }
    ports: ["127.0.0.1:8081:8080"]
    volumes: [cluster1:/data/ipfs-cluster]
  cluster2:
    <<: *cluster
    environment: { <<: *environment, CLUSTER_PEERNAME: cluster2 }
    ports: ["127.0.0.1:8082:8080"]
    volumes: [cluster2:/data/ipfs-cluster]

volumes:
  cluster0:
  cluster1:
  cluster2:
