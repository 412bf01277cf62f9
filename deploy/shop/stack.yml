# A shop of three services, made of busybox and the scripts in this folder. It needs a secret:
#
#   head -c 16 /dev/urandom | base64 | docker secret create db-key -
#   docker stack deploy -c deploy/shop/stack.yml shop
#
# Deploying it with another TITLE in the environment rolls out a new frontend.
version: "3.8"

x-part: &part
  image: busybox:latest
  entrypoint: [/shop/run]
  configs:
    - {source: run, target: /shop/run, mode: 0555}
    - {source: ask, target: /shop/ask, mode: 0555}
    - {source: frontend, target: /shop/frontend, mode: 0555}
    - {source: api, target: /shop/api, mode: 0555}
    - {source: db, target: /shop/db, mode: 0555}

services:
  frontend:
    <<: *part
    command: [frontend]
    environment: {TITLE: "${TITLE:-}"}
    networks: [front]
    ports: ["8080:80"]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:80/alive"], interval: 2s}
    deploy:
      replicas: 3
      update_config: {order: start-first, monitor: 2s}
      rollback_config: {order: start-first, monitor: 2s}

  api:
    <<: *part
    command: [api]
    secrets: [db-key]
    networks: [front, back]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:3000/alive"], interval: 2s}
    deploy: {replicas: 2}

  db:
    <<: *part
    command: [db]
    secrets: [db-key]
    networks: [back]
    volumes: ["orders:/data"]
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1:5432/alive"], interval: 2s}
    deploy:
      # A volume stays on its node. With several managers, name one node here.
      placement: {constraints: [node.role == manager]}

networks:
  front: {}
  back: {internal: true}

volumes:
  orders: {}

secrets:
  db-key: {external: true}

configs:
  run: {file: run}
  ask: {file: ask}
  frontend: {file: frontend}
  api: {file: api}
  db: {file: db}
