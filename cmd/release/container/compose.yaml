# One broker. Programs on this machine connect to localhost:9092, and other containers to broker:29092.
#
#   docker compose --file dist/container/compose.yaml up --wait
services:
  broker:
    build: .
    image: troupe:0.0.0 # "go run ./cmd/release" writes its version here
    pull_policy: never # compose builds a missing image
    restart: unless-stopped
    stop_grace_period: 10m
    read_only: true
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
      # - 127.0.0.1:8081:8081
    volumes:
      - data:/data
    environment:
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
      TROUPE_ADMIN_ALLOWED_HOSTS: broker # the console also accepts localhost and IP addresses
      # For the schema registry, together with its port above:
      # TROUPE_SCHEMA_REGISTRY_LISTEN: 0.0.0.0:8081
      # TROUPE_SCHEMA_REGISTRY_ALLOWED_HOSTS: broker
volumes:
  data:
