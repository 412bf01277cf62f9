# ansible_test.py runs this playbook twice. The second run must change nothing.
- hosts: localhost
  gather_facts: false
  collections: [community.docker]
  tasks:
    - name: swarm
      docker_swarm:
        state: present
        task_history_retention_limit: 3
        dispatcher_heartbeat_period: 4000000000
        labels: {site: lab}
    - name: node
      docker_node: {hostname: h1, availability: active, role: manager, labels: {disk: ssd}}

    - name: bridge with defaults
      docker_network: {name: plain}
    - name: bridge with a subnet and options
      docker_network:
        name: front
        labels: {tier: front}
        driver_options: {com.docker.network.driver.mtu: 1400}
        ipam_config: [{subnet: 10.77.0.0/24}]
    - name: dual-stack internal bridge
      docker_network:
        name: back
        internal: true
        enable_ipv6: true
        ipam_config:
          - {subnet: 10.78.0.0/16, gateway: 10.78.0.254, iprange: 10.78.1.0/24,
             aux_addresses: {router: 10.78.1.3}}
          - {subnet: "fd00:78::/64"}
    - name: overlay
      docker_network:
        name: mesh
        driver: overlay
        scope: swarm
        attachable: true
        ipam_config: [{subnet: 10.79.0.0/24}]
    - name: encrypted overlay
      docker_network: {name: safe, driver: overlay, driver_options: {encrypted: ""}}
    - name: volume
      docker_volume: {name: data, labels: {keep: "yes"}}

    - name: container on the default bridge
      docker_container:
        name: simple
        image: busybox
        mac_address: "02:42:0a:4d:00:63"
        command: [sleep, "1000"]
    - name: container with many settings
      docker_container:
        name: web
        image: busybox
        entrypoint: [sh, -c]
        command: [exec sleep 1000]
        hostname: www
        domainname: example.test
        user: "0:0"
        groups: ["44"]
        working_dir: /www
        env: {MODE: test}
        labels: {app: web}
        restart_policy: on-failure
        restart_retries: 3
        stop_signal: SIGKILL
        stop_timeout: 1
        init: true
        read_only: true
        published_ports: ["8080:80", "127.0.0.1:5353:53/udp", "9000-9002:9000-9002", "81"]
        exposed_ports: ["443"]
        networks:
          - {name: front, aliases: [site], ipv4_address: 10.77.0.9}
          - {name: back}
          - {name: mesh}
        dns_servers: [192.0.2.53]
        dns_search_domains: [example.test]
        dns_opts: ["ndots:2"]
        etc_hosts: {db: 192.0.2.9}
        volumes: ["data:/data", "{{ files }}:/in:ro", /scratch]
        mounts:
          - {type: volume, source: cache, target: /cache, no_copy: true, labels: {a: b}}
          - {type: bind, source: "{{ files }}", target: /bound, read_only: true}
          - {type: tmpfs, target: /fast, tmpfs_size: 8M, tmpfs_mode: "1770"}
        tmpfs: ["/run:size=4m"]
        devices: ["/dev/null:/dev/sink:rw"]
        capabilities: [NET_ADMIN]
        cap_drop: [MKNOD]
        security_opts: ["no-new-privileges:true"]
        sysctls: {net.core.somaxconn: "512"}
        ulimits: ["nofile:1000:2000"]
        memory: 64M
        memory_reservation: 32M
        cpus: 0.5
        cpu_shares: 512
        pids_limit: 100
        shm_size: 16M
        oom_score_adj: 100
        log_driver: json-file
        log_options: {max-size: 1m, max-file: "2"}
        healthcheck: {test: [CMD, "true"], interval: 10m, timeout: 5s, retries: 2, start_period: 1s}
        comparisons: {stop_timeout: strict, env: allow_more_present, networks: strict,
                      published_ports: strict, ulimits: strict, log_options: strict}
    - name: container on the host network, whose ports are discarded
      docker_container:
        name: agent
        image: busybox
        command: [sleep, "1000"]
        network_mode: host
        pid_mode: host
        published_ports: ["9100:9100"]
        blkio_weight: 300
        log_driver: syslog
        log_options: {syslog-address: "udp://127.0.0.1:514", tag: agent}
    - name: container in another's network namespace
      docker_container:
        name: sidecar
        image: busybox
        command: [sleep, "1000"]
        network_mode: container:simple
        volumes_from: [web]
    - name: container that is not started
      docker_container:
        name: spare
        image: busybox
        state: present
        networks: [{name: front, aliases: [reserve]}]

    - name: secret
      docker_secret: {name: password, data: hunter2, labels: {a: b}}
    - name: config
      docker_config: {name: settings, data: "colour = red"}
    - name: service with defaults
      docker_swarm_service: {name: basic, image: busybox, args: [sleep, "1000"]}
    - name: global service on the host network
      docker_swarm_service:
        name: exporter
        image: busybox
        command: sleep 1000
        mode: global
        networks: [host]
        logging: {driver: syslog, options: {syslog-address: "udp://127.0.0.1:514"}}
    - name: service with many settings
      docker_swarm_service:
        name: shop
        image: busybox
        command: [sh, -c]
        args: [exec sleep 1000]
        replicas: 2
        hostname: shop
        user: "0"
        groups: ["44"]
        working_dir: /www
        env: {MODE: test}
        labels: {team: fish}
        container_labels: {app: shop}
        init: true
        read_only: true
        tty: true
        stop_signal: SIGKILL
        stop_grace_period: 1s
        endpoint_mode: vip
        publish:
          - {published_port: 8081, target_port: 80}
          - {published_port: 5354, target_port: 53, protocol: udp, mode: ingress}
        networks: [{name: mesh, aliases: [store]}, safe]
        dns: [192.0.2.53]
        dns_search: [example.test]
        dns_options: ["ndots:2"]
        hosts: {db: 192.0.2.9}
        mounts:
          - {type: volume, source: stock, target: /stock, no_copy: true, labels: {a: b}}
          - {type: bind, source: "{{ files }}", target: /in, readonly: true}
          - {type: tmpfs, target: /fast, tmpfs_size: 8M}
        secrets: [{secret_name: password, filename: key, uid: "0", gid: "0", mode: 0400}]
        configs: [{config_name: settings, filename: /etc/settings}]
        limits: {cpus: 0.5, memory: 64M}
        reservations: {cpus: 0.1, memory: 16M}
        placement:
          constraints: [node.labels.disk==ssd]
          preferences: [{spread: node.labels.disk}]
          replicas_max_per_node: 2
        restart_config: {condition: on-failure, delay: 2s, max_attempts: 3, window: 1m}
        update_config: {parallelism: 2, delay: 1s, failure_action: rollback, monitor: 3s,
                        max_failure_ratio: 0.1, order: start-first}
        rollback_config: {parallelism: 1, delay: 1s, failure_action: pause, order: stop-first}
        logging: {driver: json-file, options: {max-size: 1m}}
        healthcheck: {test: [CMD, "true"], interval: 1s, timeout: 5s, retries: 2}
