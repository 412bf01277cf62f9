#include "node/config/docker_keys.h"

#include <algorithm>
#include <array>

namespace shoal::node {
namespace {

constexpr std::array<std::string_view, 59> kOtherThanNetworks = {"add-runtime",
                                                                 "allow-nondistributable-artifacts",
                                                                 "api-cors-header",
                                                                 "authorization-plugins",
                                                                 "builder",
                                                                 "cdi-spec-dirs",
                                                                 "cgroup-parent",
                                                                 "containerd",
                                                                 "containerd-namespace",
                                                                 "containerd-plugin-namespace",
                                                                 "containerd-plugins-namespace",
                                                                 "cpu-rt-period",
                                                                 "cpu-rt-runtime",
                                                                 "data-root",
                                                                 "debug",
                                                                 "default-cgroupns-mode",
                                                                 "default-ipc-mode",
                                                                 "default-runtime",
                                                                 "default-shm-size",
                                                                 "default-ulimits",
                                                                 "exec-opts",
                                                                 "exec-root",
                                                                 "experimental",
                                                                 "features",
                                                                 "group",
                                                                 "hosts",
                                                                 "http-proxy",
                                                                 "https-proxy",
                                                                 "init",
                                                                 "init-path",
                                                                 "labels",
                                                                 "live-restore",
                                                                 "log-driver",
                                                                 "log-format",
                                                                 "log-opts",
                                                                 "max-concurrent-downloads",
                                                                 "max-concurrent-uploads",
                                                                 "max-download-attempts",
                                                                 "metrics-addr",
                                                                 "min-api-version",
                                                                 "no-new-privileges",
                                                                 "no-proxy",
                                                                 "node-generic-resources",
                                                                 "oom-score-adjust",
                                                                 "pidfile",
                                                                 "proxies",
                                                                 "raw-logs",
                                                                 "runtimes",
                                                                 "seccomp-profile",
                                                                 "selinux-enabled",
                                                                 "shutdown-timeout",
                                                                 "storage-driver",
                                                                 "storage-opts",
                                                                 "tls",
                                                                 "tlscacert",
                                                                 "tlscert",
                                                                 "tlskey",
                                                                 "tlsverify",
                                                                 "userns-remap"};

struct SoAnyway {
  std::string_view key;
  std::string_view why;
};
constexpr std::array<SoAnyway, 6> kSoAnyway = {{
    {"firewall-backend", "is passed over: the rules are nftables'"},
    {"ip-forward-no-drop", "is passed over: no other table's policy is changed"},
    {"network-control-plane-mtu", "is passed over: gossip finds out what a path carries"},
    {"userland-proxy", "is passed over: the kernel leads ports, without a proxy"},
    {"userland-proxy-path", "is passed over: the kernel leads ports, without a proxy"},
    {"swarm-default-advertise-addr", "is passed over: shoal init and join have --advertise-addr"},
}};
constexpr std::array<std::string_view, 2> kRules = {"ip6tables", "iptables"};

template <typename List>
bool holds(const List& list, std::string_view key) {
  return std::find(list.begin(), list.end(), key) != list.end();
}

}  // namespace

std::optional<PassedOver> docker_key(std::string_view key, const Value& value) {
  if (holds(kOtherThanNetworks, key)) {
    return PassedOver{false, "says nothing about networks and is passed over"};
  }
  for (const SoAnyway& known : kSoAnyway) {
    if (known.key == key) return PassedOver{false, std::string(known.why)};
  }
  if (holds(kRules, key)) {
    const bool* const wanted = std::get_if<bool>(&value.held);
    if (wanted != nullptr && *wanted) return PassedOver{false, "is passed over: it is always so"};
    return PassedOver{true,
                      "only true is possible: without rules networks are not apart and no port is "
                      "published. Shoal's are in tables of their own, and write to no other"};
  }
  return std::nullopt;
}

std::vector<std::string> adapt_docker_values(Table& root) {
  std::vector<std::string> notes;
  const auto says = [&root](const char* name, std::string_view word) {
    const auto found = root.find(name);
    if (found == root.end()) return false;
    const auto* const said = std::get_if<std::string>(&found->second.held);
    return said != nullptr && *said == word;
  };
  for (const auto& [theirs, ours] : {std::pair<std::string, std::string>{"trace", "debug"},
                                     {"warning", "warn"},
                                     {"fatal", "error"},
                                     {"panic", "error"}}) {
    if (!says("log-level", theirs)) continue;
    root.at("log-level").held = ours;
    notes.push_back("log-level " + theirs + " is taken as " + ours);
  }
  // Not bip and bip6, which Docker refuses beside it too.
  for (const char* const name : {"default-gateway", "default-gateway-v6", "fixed-cidr",
                                 "fixed-cidr-v6", "icc", "ip", "ip-masq", "ipv6", "mtu"}) {
    if (!says("bridge", "none") || root.erase(name) == 0) continue;
    notes.push_back(std::string(name) + " is passed over: there is no default bridge");
  }
  return notes;
}

}  // namespace shoal::node
