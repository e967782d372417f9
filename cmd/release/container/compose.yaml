# One broker. Programs on this machine connect to localhost:9092, and other containers to broker:29092.
#
#   docker compose --file dist/container/compose.yaml up --wait
services:
  broker:
    build: .
    image: troupe
    restart: unless-stopped
    stop_grace_period: 10m
    read_only: true
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9644:9644
    volumes:
      - data:/data
    environment:
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092
      TROUPE_ADMIN_ALLOWED_HOSTS: broker # the console also accepts localhost and IP addresses
volumes:
  data:
