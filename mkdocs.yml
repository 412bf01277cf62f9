# The manual as a site. deploy/manual builds it with Debian 12's MkDocs.
site_name: Shoal
site_dir: build/manual
strict: true
use_directory_urls: false  # Links must name files to work without a server.
hooks: [deploy/manual_hooks.py]

# Do not set repo_url or use Mermaid, because the theme would then contact other sites.
theme:
  name: material
  font: false
  features: [navigation.tabs, search.highlight]
extra:
  generator: false
extra_css: [site.css]

plugins:
  - search:
      separator: '[\s=/:,]+'  # A hyphen does not separate, so that flags and codes are found whole.

markdown_extensions:
  - toc: {permalink: true}
  - pymdownx.highlight
  - pymdownx.superfences

nav:
  - Start:
      - Overview: index.md
      - concepts.md
      - install.md
      - getting-started.md
      - guides/test-clusters.md
      - guides/hypervisors.md
      - guides/deploy.md
      - guides/remote.md
      - guides/migrating-from-swarm.md
  - Workloads:
      - guides/services.md
      - guides/stacks.md
      - guides/databases.md
      - guides/secrets.md
      - guides/containers.md
      - guides/images.md
      - guides/plugins.md
  - Networks:
      - guides/networks.md
      - guides/routing-mesh.md
      - guides/dns.md
      - guides/access.md
      - guides/policy.md
      - guides/sites.md
      - guides/local-networks.md
      - guides/docker-engine.md
  - Operations:
      - operations.md
      - guides/monitoring.md
      - troubleshooting.md
      - failures.md
      - host-faults.md
      - recovery.md
      - security.md
      - sizing.md
      - upgrade.md
      - changelog.md
  - Reference:
      - reference/cli.md
      - reference/shoald.md
      - reference/configuration.md
      - reference/services.md
      - reference/compose.md
      - reference/labels.md
      - reference/docker-api.md
      - reference/docker-differences.md
      - reference/errors.md
      - reference/health.md
      - reference/metrics.md
      - reference/flows.md
      - reference/filters.md
      - reference/templates.md
      - reference/host.md
      - reference/limits.md
      - reference/compatibility.md
      - reference/glossary.md
      - benchmarks.md
  - Development:
      - contributing.md
      - ARCHITECTURE.md
      - TESTING.md
      - Internals:
          - internals/cluster-simulator.md
          - internals/container-runtime.md
          - internals/edge-policy.md
          - internals/lab.md
          - internals/leases.md
          - internals/network-policy.md
          - internals/swarm-comparison.md
          - internals/container-comparison.md
          - internals/surroundings-search.md
          - internals/test-tools.md
          - internals/worker.md
      - Protocols:
          - protocol/certificates.md
          - The data plane socket: protocol/dataplane.md
          - protocol/gossip.md
          - protocol/images.md
          - protocol/moves.md
          - protocol/local.md
          - protocol/logs.md
          - protocol/raft.md
          - protocol/relays.md
          - protocol/sessions.md
          - protocol/streams.md
          - protocol/tunnel.md
          - protocol/vpn.md
      - Design decisions:
          - adr/index.md
          - adr/0001-one-vni-per-network.md
          - adr/0002-failed-nodes-keep-their-forwarding-entries.md
          - adr/0003-grpc-is-linked-statically.md
          - adr/0004-many-calls-on-one-stream.md
          - adr/0005-raft-reads-its-own-sockets.md
          - adr/0006-the-command-line-has-no-grpc.md
          - adr/0007-the-routing-mesh-stays-in-nftables.md
          - adr/0008-one-rpc-table-and-one-backend.md
          - adr/0009-one-attach-state-machine.md
          - adr/0010-the-overlay-data-plane.md
          - adr/0011-the-encrypted-tunnel.md
          - adr/0012-one-main-thread.md
          - adr/0013-nftables-is-written-by-netlink.md
          - adr/0014-published-ports-beside-other-routers.md
          - adr/0015-the-docker-socket-in-containers.md
          - adr/0016-a-thread-for-each-docker-connection.md
          - adr/0017-path-checks.md
          - adr/0018-dns-beside-dockers-resolver.md
          - adr/0019-the-ebpf-fast-path.md
          - adr/0020-one-table-of-settings.md
          - adr/0021-the-container-lifecycle-is-a-pure-core.md
          - adr/0022-large-units.md
          - adr/0023-curl-beside-skopeo.md
          - adr/0024-the-data-plane-process.md
          - adr/0025-virtual-addresses.md
          - adr/0026-relays-and-path-selection.md
          - adr/0027-network-policy.md
          - adr/0028-migration-from-swarm.md
          - adr/0029-the-simulator-runs-the-shells.md
          - adr/0030-managers-supply-images.md
          - adr/0031-compose-projects-become-stacks.md
          - adr/0032-a-worker-follows-edits.md
          - adr/0033-the-leader-plans-only-what-changed.md
          - adr/0034-one-cluster-version.md
          - adr/0035-published-ports-follow-the-input-rules.md
          - adr/0036-a-network-changes-in-stages.md
          - adr/0037-a-service-stays-with-its-data.md
          - adr/0038-the-leader-runs-a-move.md
          - adr/0039-bulk-data-takes-its-own-connection.md
          - adr/0040-clients-enter-through-a-gateway.md
          - adr/0041-the-operators-nat-rules-come-first.md
          - adr/0042-a-live-cluster-outranks-a-restore.md
          - adr/0043-a-projects-task-inherits-the-writable-layer.md
