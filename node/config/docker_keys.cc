#include "node/config/docker_keys.h"

#include <algorithm>
#include <utility>

#include "base/types/strings.h"

namespace shoal::node {
namespace {

// These keys change what dockerd does for its containers or its clients. Spaces separate the names.
constexpr std::string_view kUnappliedKeys =
    "cdi-spec-dirs cgroup-parent cpu-rt-period cpu-rt-runtime data-root debug"
    " default-cgroupns-mode default-ipc-mode default-shm-size exec-opts hosts init init-path"
    " max-concurrent-downloads max-concurrent-uploads max-download-attempts"
    " nri-opts shutdown-timeout storage-driver storage-opts"
    " swarm-raft-election-tick swarm-raft-heartbeat-tick tls tlscacert tlscert tlskey tlsverify";

constexpr std::string_view kInertKeys =
    // These describe dockerd's own process, or enable what Shoal always does.
    "builder containerd containerd-namespace containerd-plugin-namespace"
    " containerd-plugins-namespace cri-containerd exec-root experimental features group"
    " live-restore min-api-version network-diagnostic-port pidfile raw-logs"
    // Docker has removed these.
    " allow-nondistributable-artifacts api-cors-header cluster-advertise cluster-store"
    " cluster-store-opts deprecated-key-path disable-legacy-registry graph oom-score-adjust restart"
    // dockerd accepts the names of its flags as keys too, and ignores them.
    " add-runtime authorization-plugin cdi-spec-dir config-file default-address-pool"
    " default-network-opt default-ulimit dns-opt exec-opt feature host http-proxy https-proxy"
    " insecure-registry label log-opt no-proxy node-generic-resource registry-mirror storage-opt"
    " validate";

// With these values, dockerd does what Shoal does.
constexpr std::pair<std::string_view, std::string_view> kMatchingValues[] = {
    {"default-ipc-mode", "private"}, {"default-shm-size", "64M"},
    {"seccomp-profile", "builtin"},  {"seccomp-profile", "unconfined"},
    {"storage-driver", "overlay2"},  {"storage-driver", "overlayfs"}};

struct KeyReason {
  std::string_view key;
  std::string_view reason;
};

constexpr KeyReason kUnnecessaryKeys[] = {
    {"firewall-backend", "Shoal always uses nftables"},
    {"ip-forward-no-drop", "Shoal never changes the policy of another firewall table"},
    {"ip6tables", "Shoal uses nftables, and published ports follow the host's input rules"},
    {"iptables", "Shoal uses nftables, and published ports follow the host's input rules"},
    {"network-control-plane-mtu", "gossip discovers the path MTU"},
    {"userland-proxy", "the kernel forwards published ports without a proxy"},
    {"userland-proxy-path", "the kernel forwards published ports without a proxy"},
    {"swarm-default-advertise-addr", "use --advertise-addr with `shoal init` or `shoal join`"},
};

// Each reason says what the host would lack without the key.
constexpr KeyReason kSecurityKeys[] = {
    {"authorization-plugins", "no plugin authorizes requests to the daemon"},
    {"rootless", "the daemon runs as root"},
    {"seccomp-profile",
     "containers use the built-in profile unless they have --security-opt seccomp=FILE"},
    {"selinux-enabled", "containers have no SELinux labels"},
    {"userns-remap", "root in a container is root on the host"},
};

// Reports whether a value asks for more than Shoal does anyway.
bool asks_for_more(std::string_view key, const Value& value) {
  if (const auto* flag = std::get_if<bool>(&value.held)) return *flag;
  if (const auto* number = std::get_if<int64_t>(&value.held)) return *number != 0;
  if (const auto* list = std::get_if<List>(&value.held)) return !list->empty();
  if (const auto* table = std::get_if<Table>(&value.held)) return !table->empty();
  const auto* text = std::get_if<std::string>(&value.held);
  return text == nullptr ||
         std::ranges::count(kMatchingValues, std::pair(key, std::string_view(*text))) == 0;
}

}  // namespace

std::optional<IgnoredKey> docker_key(std::string_view key, const Value& value) {
  const std::string ignored = "option \"" + std::string(key) + "\" is ignored";
  for (const auto& [name, reason] : kSecurityKeys) {
    if (name != key || !asks_for_more(key, value)) continue;
    return IgnoredKey{.warning = "Shoal does not apply this protection, so " + std::string(reason) +
                                 ": to accept that, give shoald a file without this key",
                      .refused = true};
  }
  for (const auto& [name, reason] : kUnnecessaryKeys) {
    if (name == key) return IgnoredKey{ignored + ": " + std::string(reason), false};
  }
  if (std::ranges::count(ignored_docker_keys(), key) == 0) return std::nullopt;
  return IgnoredKey{
      "unsupported " + ignored,
      std::ranges::contains(split_words(kUnappliedKeys), key) && asks_for_more(key, value)};
}

std::vector<std::string_view> ignored_docker_keys() {
  std::vector<std::string_view> out = split_words(kUnappliedKeys);
  out.append_range(split_words(kInertKeys));
  for (const KeyReason& each : kUnnecessaryKeys) out.push_back(each.key);
  for (const KeyReason& each : kSecurityKeys) out.push_back(each.key);
  return out;
}

}  // namespace shoal::node
