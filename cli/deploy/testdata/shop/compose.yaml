# tests/cluster/deploy/deploy_test.py deploys this project, with an image of busybox.
name: shop
x-box: &box
  image: box:1
  pull_policy: never
  stop_grace_period: 0s
services:
  db:
    <<: *box
    command: [sh, -c, "sleep 2; echo hello >/data/index.html; exec httpd -f -h /data"]
    restart: unless-stopped
    environment:
      PASSWORD: ${WORD}
    ports: ["127.0.0.1:8081:80"]
    volumes: ["data:/data"]
    healthcheck: {test: "wget -qO- 127.0.0.1", interval: 500ms, retries: 120}
  migrate:
    <<: *box
    command: wget -qO- db
    depends_on:
      db: {condition: service_healthy}
  web:
    <<: *box
    entrypoint: /start.sh
    restart: always
    env_file: web.env
    mem_limit: 64m
    expose: [80]
    ports: ["8080:80"]
    volumes: ["./start.sh:/start.sh:ro", "/etc/localtime:/etc/localtime:ro"]
    secrets: [token]
    labels: {shoal.allow.published: 0.0.0.0/0}
    healthcheck: {test: "wget -qO- 127.0.0.1", interval: 500ms, retries: 120}
    deploy:
      update_config: {monitor: 1s}
      rollback_config: {monitor: 1s}
    depends_on:
      migrate: {condition: service_completed_successfully}
  once:
    <<: *box
    command: echo ran
    restart: "no"
  debug:
    <<: *box
    profiles: [debug]
volumes:
  data:
secrets:
  token: {environment: TOKEN}
