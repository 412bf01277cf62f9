# A shop of three services, built from busybox and the scripts in this folder.
# `shoal compose up` runs it on one host, and `shoal deploy` runs it on the cluster.
services:
  frontend:
    build: .
    command: [frontend]
    networks: [front]
    ports: ["8080:80"]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:80/alive"], interval: 2s}
    depends_on:
      api: {condition: service_healthy}

  api:
    build: .
    command: [api]
    secrets: [db-key]
    networks: [front, back]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:3000/alive"], interval: 2s}
    deploy: {replicas: 2}
    depends_on:
      db: {condition: service_healthy}

  db:
    build: .
    command: [db]
    secrets: [db-key]
    networks: [back]
    volumes: ["orders:/data"]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:5432/alive"], interval: 2s}

networks:
  front: {}
  back: {internal: true}

volumes:
  orders: {}

secrets:
  db-key: {file: example-key}
