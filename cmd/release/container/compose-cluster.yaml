# Three brokers. The cluster survives the failure of any one of them. Programs on this machine connect to
# localhost:9092,localhost:9192,localhost:9292, and other containers to broker-1:29092,broker-2:29092,broker-3:29092.
#
#   docker compose --file dist/container/compose-cluster.yaml up --wait --no-recreate
#
# With a new release, this command keeps the running version, and without --no-recreate it restarts all brokers at once. The
# section "Compose" of cmd/manual/OPERATING.md has the commands that upgrade one broker after the other.
name: troupe-cluster
x-broker: &broker
  image: troupe:0.0.0 # "go run ./cmd/release" writes its version here
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 10m
  read_only: true
x-cluster: &cluster
  TROUPE_CLUSTER: 0.0.0.0:7946
  TROUPE_JOIN: broker-1:7946,broker-2:7946,broker-3:7946
  TROUPE_ADMIN_ALLOWED_HOSTS: broker-1,broker-2,broker-3 # the console also accepts localhost and IP addresses
services:
  broker-1:
    <<: *broker
    build: . # only here: each service would build an image with another id, and the next "up" would restart all brokers
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - data-1:/data
    environment:
      <<: *cluster
      TROUPE_CLUSTER_ADVERTISE: broker-1:7946
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-1:29092,PLAINTEXT_HOST://localhost:9092
  broker-2:
    <<: *broker
    ports:
      - 127.0.0.1:9192:9192
    volumes:
      - data-2:/data
    environment:
      <<: *cluster
      TROUPE_CLUSTER_ADVERTISE: broker-2:7946
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-2:29092,PLAINTEXT_HOST://localhost:9192
  broker-3:
    <<: *broker
    ports:
      - 127.0.0.1:9292:9292
    volumes:
      - data-3:/data
    environment:
      <<: *cluster
      TROUPE_CLUSTER_ADVERTISE: broker-3:7946
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker-3:29092,PLAINTEXT_HOST://localhost:9292
volumes:
  data-1:
  data-2:
  data-3:
