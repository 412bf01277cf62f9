# Each service has several things that a cluster cannot do.
name: refused
services:
  a:
    build: {context: ., ssh: [default]}
    cpu_shares: 512
    runtime: nvidia
    post_start: [{command: "true"}]
    networks: {lan: {ipv4_address: 192.0.2.9}, outside: null}
    ports: ["127.0.0.1::90", "127.0.0.1:53:53", "53:53/udp"]
    secrets: [missing, unset]
  b:
    image: box:1
    network_mode: service:a
    pid: service:a
    devices: [nvidia.com/gpu=all]
    volumes_from: ["container:other"]
    labels: {shoal.allow.inn: a}
    deploy:
      resources:
        reservations:
          devices: [{capabilities: [gpu]}]
networks:
  lan: {driver: macvlan, ipam: {config: [{subnet: 192.0.2.0/24}]}}
  outside: {external: true}
secrets:
  missing: {external: true}
  unset: {environment: UNSET}
