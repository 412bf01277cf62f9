# The stack that releases since 0.2.0 have deployed in their fixtures. The tests deploy it again and
# expect no change, so this file must stay as it is. It has no job, because Debian's client
# refuses jobs in a stack.
version: "3.8"

x-busybox: &busybox {type: bind, source: /usr/bin/busybox, target: /bin/busybox, read_only: true}
x-server: &server
  image: tiny:1
  command: [httpd, -f, -h, /www]
  stop_signal: SIGKILL

services:
  db:
    <<: *server
    hostname: "db-{{.Task.Slot}}"
    environment: {B: two, A: one}
    labels: {role: database}
    networks:
      back: {aliases: [database]}
    volumes: [*busybox, "rows:/rows", /scratch, {type: tmpfs, target: /tmp, tmpfs: {size: 65536}}]
    secrets: [{source: word, target: /www/word, uid: "33", mode: 0440}]
    healthcheck: {test: [CMD, cat, /www/word], interval: 2s, timeout: 20s, retries: 5}
    stop_grace_period: 1m
    cap_drop: [NET_RAW]
    sysctls: {net.core.somaxconn: "512"}
    ulimits: {nofile: {soft: 256, hard: 512}}
    logging: {driver: json-file, options: {max-size: 1m}}
    deploy:
      labels: {tier: storage}
      endpoint_mode: dnsrr
      placement: {constraints: [node.labels.zone == b]}
      resources: {limits: {cpus: "1", memory: 64M}, reservations: {memory: 8M}}
      restart_policy: {condition: any, delay: 100ms, window: 1m}
      update_config: {order: stop-first, failure_action: rollback}

  front:
    <<: *server
    networks: [default, back]
    ports: ["8084:80"]
    volumes: [*busybox]
    configs: [{source: page, target: /www/page}]
    extra_hosts: ["extra:192.0.2.7"]
    dns_search: [example.test]
    deploy:
      replicas: 2
      placement: {preferences: [{spread: node.labels.zone}], max_replicas_per_node: 2}
      restart_policy: {delay: 100ms}
      update_config: {order: start-first, parallelism: 2, monitor: 1s}
      rollback_config: {parallelism: 0}

  # This service keeps the default restart and update policies.
  agent:
    <<: *server
    volumes: [*busybox]
    deploy:
      mode: global
      placement: {constraints: [node.labels.zone == a]}

networks:
  back: {internal: true}

volumes:
  rows: {labels: {keep: "1"}}

secrets:
  word: {external: true}

configs:
  page: {file: stack.page}
