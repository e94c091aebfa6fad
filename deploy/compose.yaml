# Three members on one host, without TLS. README.md has the commands, and compose.secure.yaml a secure cluster.
x-member: &member
  image: quorate
  entrypoint: [etcd]
  user: "1654:1654"
  cap_drop: [ALL]
  restart: unless-stopped
  read_only: true
  environment:
    ETCD_DATA_DIR: /var/lib/etcd
    ETCD_JOIN: http://etcd1:2379,http://etcd2:2379,http://etcd3:2379
    ETCD_AUTO_COMPACTION_RETENTION: 1h
  healthcheck:
    test: [CMD, etcdctl, endpoint, health]
    interval: 10s

services:
  etcd1:
    <<: *member
    command: [--name=etcd1, "--initial-advertise-peer-urls=http://etcd1:2380", "--advertise-client-urls=http://etcd1:2379"]
    ports: ["127.0.0.1:2379:2379"]
    volumes: ["etcd1:/var/lib/etcd"]
  etcd2:
    <<: *member
    command: [--name=etcd2, "--initial-advertise-peer-urls=http://etcd2:2380", "--advertise-client-urls=http://etcd2:2379"]
    ports: ["127.0.0.1:22379:2379"]
    volumes: ["etcd2:/var/lib/etcd"]
  etcd3:
    <<: *member
    command: [--name=etcd3, "--initial-advertise-peer-urls=http://etcd3:2380", "--advertise-client-urls=http://etcd3:2379"]
    ports: ["127.0.0.1:32379:2379"]
    volumes: ["etcd3:/var/lib/etcd"]

volumes:
  etcd1:
  etcd2:
  etcd3:
