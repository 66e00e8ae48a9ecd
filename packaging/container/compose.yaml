# Three nodes, and a gateway for browsers at http://127.0.0.1:8080, on one host:
#
#     docker compose -f packaging/container/compose.yaml up
#
# The Compose network is private to these containers, so the nodes need no TLS here.
# There is no `image:`, because Compose cannot build one tag for several services. They share all
# layers, so rollcall is compiled once.
name: rollcall

x-node: &node
  build:
    context: ../..
    dockerfile: packaging/container/Containerfile
  restart: on-failure
  stop_grace_period: 60s

services:
  a:
    <<: *node
    command: [node, --name=a, --listen=0.0.0.0:4001, --advertise=a:4001, --insecure,
              --cluster-name=compose, --seed=a:4001, --seed=b:4001, --seed=c:4001, --health=0.0.0.0:9100]
  b:
    <<: *node
    command: [node, --name=b, --listen=0.0.0.0:4001, --advertise=b:4001, --insecure,
              --cluster-name=compose, --seed=a:4001, --seed=b:4001, --seed=c:4001, --health=0.0.0.0:9100]
  c:
    <<: *node
    command: [node, --name=c, --listen=0.0.0.0:4001, --advertise=c:4001, --insecure,
              --cluster-name=compose, --seed=a:4001, --seed=b:4001, --seed=c:4001, --health=0.0.0.0:9100]
  gateway:
    <<: *node
    command: [gateway, --name=gateway, --listen=0.0.0.0:4001, --advertise=gateway:4001, --insecure,
              --cluster-name=compose, --seed=a:4001, --seed=b:4001, --seed=c:4001,
              --http=0.0.0.0:8080, --insecure-http, --no-tokens, --health=0.0.0.0:9100]
    ports: ["127.0.0.1:8080:8080"] # Before you publish it to other hosts, replace --no-tokens with keys.
    volumes: ["gateway:/var/lib/rollcall"] # for the bans

volumes:
  gateway:
