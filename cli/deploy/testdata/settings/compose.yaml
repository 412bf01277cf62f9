# This project has the keys that need a conversion.
name: all
services:
  app:
    build: {context: ., args: {A: "1"}, cache_from: [old]}
    entrypoint: ""
    command: sh -c 'echo $$HOME'
    environment: {EMPTY: "", UNSET: null, N: 5, BRACES: "{{{x}}}"}
    hostname: app.example
    container_name: the-app
    user: "5:6"
    working_dir: /srv
    labels: {traefik.enable: true, shoal.affinity: client, tier: back}
    healthcheck: {test: "true", interval: 90s, timeout: 500ms, retries: 3, start_period: 1h}
    cpus: 0.3
    mem_limit: 64m
    mem_reservation: 32m
    pids_limit: 10
    shm_size: 1g
    ulimits: {nofile: {soft: 1, hard: 2}, memlock: -1, core: 0}
    sysctls: [net.core.somaxconn=1024]
    extra_hosts: ["h:192.0.2.9", "g:host-gateway", "v6=::1"]
    devices: ["/dev/null:/dev/x:r"]
    dns: 192.0.2.53
    group_add: [5, audio]
    cap_add: [NET_ADMIN]
    security_opt: ["no-new-privileges:true", "seccomp:./profile.json", "apparmor=mine"]
    pid: host
    ipc: shareable
    init: true
    stop_grace_period: 1m30s
    logging: {driver: json-file, options: {max-size: 1m}}
    restart: on-failure:3
    links: ["helper:friend"]
    networks: {default: {aliases: [www]}, back: null}
    ports: ["8080:80", "9000-9001:9000-9001/udp", "81", "[::1]:6001:6001"]
    tmpfs: ["/run:size=1m,exec"]
    volumes:
      - /cache
      - ./short:/short:z,rshared
      - {type: bind, source: ./long, target: /long}
      - {type: bind, source: ./kept, target: /kept, bind: {create_host_path: false}}
      - {type: tmpfs, target: /tmp, tmpfs: {size: 1m, mode: 01777}}
      - files:/files:nocopy
    secrets: [{source: key, target: tls.key, uid: "5", mode: 0440}]
    configs: [motd]
  helper:
    image: box:1
    healthcheck: {disable: true}
    runtime: runc
    deploy:
      replicas: 2
      labels: {owner: me}
      resources:
        limits: {cpus: "0.5", memory: 1g}
        reservations:
          generic_resources: [{discrete_resource_spec: {kind: gpu, value: 2}}]
      update_config: {parallelism: 0, delay: 1s, max_failure_ratio: 0.5, order: stop-first}
      restart_policy: {condition: on-failure, delay: 1s}
      placement:
        constraints: [node.role == manager]
        preferences: [{spread: node.labels.zone}]
networks:
  back:
    driver: bridge
    internal: true
    driver_opts: {encrypted: "false"}
    ipam: {config: [{subnet: 10.9.0.0/24}]}
volumes:
  files:
    driver_opts: {type: nfs, o: addr=192.0.2.7, device: ":/files"}
secrets:
  key: {file: key.pem}
configs:
  motd: {content: "costs $$5"}
