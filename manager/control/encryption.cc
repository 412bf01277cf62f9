#include "manager/control/encryption.h"

#include <algorithm>
#include <ranges>

#include "base/types/strings.h"
#include "model/rules/rules.h"

namespace shoal::manager::control {
namespace {

constexpr size_t kNamed = 5;  // nodes in a sentence
constexpr size_t kIdShown = 12;

// What a back end needs of a node.
struct Need {
  std::string_view feature;
  std::string_view missing;  // said of a node
  std::string_view remedy;
};
constexpr Need kTunnelNeed{kTunnelFeature, "no working /dev/net/tun",
                           "load the tun module there and restart shoald"};
constexpr Need kEspNeed{kEspFeature, "no kernel support for IPsec ESP with AES-GCM",
                        "load the esp4, esp6 and xfrm_user modules there and restart shoald, or "
                        "run `shoal network update -o encryption=tunnel NETWORK`"};

const Need& need_of(const NetworkSpec& spec) { return is_by_esp(spec) ? kEspNeed : kTunnelNeed; }

bool has_key(const NodeDescription& description) {
  return description.tunnel_key.size() == kTunnelKeySize;
}

bool has(const NodeDescription& description, std::string_view feature) {
  const auto& features = description.features;
  return std::find(features.begin(), features.end(), feature) != features.end();
}

// Those that are known to lack it.
std::vector<const Node*> without(std::string_view feature, const std::vector<const Node*>& nodes) {
  std::vector<const Node*> out;
  for (const Node* node : nodes) {
    const NodeDescription& description = node->description;
    if (!description.features.empty() && !has(description, feature)) out.push_back(node);
  }
  return out;
}

std::string names_of(const std::vector<const Node*>& nodes) {
  std::string out = nodes.size() == 1 ? "node " : "nodes ";
  out += join(nodes | std::views::take(kNamed), ", ", [](const Node* node) {
    const std::string& hostname = node->description.hostname;
    return hostname.empty() ? node->id.str().substr(0, kIdShown) : printable(hostname);
  });
  if (nodes.size() > kNamed) out += " and " + std::to_string(nodes.size() - kNamed) + " more";
  return out;
}

}  // namespace

void choose_back_end(NetworkSpec& spec, const std::vector<const Node*>& nodes) {
  if (!is_encrypted(spec)) return;
  const auto asked = spec.options.find(kEncryptionOption);
  if (asked != spec.options.end() && asked->second != kAutoBackEnd) return;
  const bool everywhere = std::all_of(nodes.begin(), nodes.end(), [](const Node* node) {
    return has(node->description, kEspFeature);
  });
  if (everywhere && !without(kTunnelFeature, nodes).empty()) {
    spec.options[kEncryptionOption] = kEspBackEnd;
  }
}

Status check_can_encrypt(std::string_view name, const NodeDescription& description,
                         const NetworkSpec& spec) {
  const std::string what = "node " + std::string(name) + " cannot use an encrypted network: ";
  if (!has_key(description)) return unimplemented(what + "it has reported no encryption key");
  const Need& need = need_of(spec);
  if (has(description, need.feature)) return ok_status();
  return unimplemented(what + "it has " + std::string(need.missing) + "; " +
                       std::string(need.remedy));
}

std::string encryption_notice(const NodeDescription& description) {
  if (has(description, kTunnelFeature)) return {};
  const std::string remedy =
      "Run `modprobe tun`, or give this host's container /dev/net/tun. Then restart shoald.\n";
  if (has(description, kEspFeature)) {
    return "Warning: this host has no working /dev/net/tun, so it can use an encrypted overlay\n"
           "only if that overlay uses IPsec ESP.\n" +
           remedy;
  }
  return "Warning: this host cannot encrypt overlay traffic, because it has neither a working\n"
         "/dev/net/tun nor IPsec ESP. It can use only overlays with `--opt encrypted=false`.\n" +
         remedy;
}

std::vector<std::string> encryption_warnings(const NetworkSpec& spec,
                                             const std::vector<const Node*>& nodes) {
  std::vector<const Node*> keyless;
  std::vector<const Node*> keyed;
  for (const Node* node : nodes) (has_key(node->description) ? keyed : keyless).push_back(node);
  std::vector<std::string> out;
  if (!keyless.empty()) {
    out.push_back(names_of(keyless) +
                  " cannot use this network, because no encryption key was reported: check "
                  "that shoald runs there (a node that has just joined reports its key shortly)");
  }
  const Need& need = need_of(spec);
  const std::vector<const Node*> unable = without(need.feature, keyed);
  if (!unable.empty()) {
    out.push_back(names_of(unable) + " cannot use this network, because there is " +
                  std::string(need.missing) + ": " + std::string(need.remedy));
  }
  return out;
}

std::vector<std::string> explain_encryption(const NetworkSpec& spec,
                                            const std::vector<const Node*>& nodes) {
  if (!is_encrypted(spec)) return {};
  const auto asked = spec.options.find(kEncryptionOption);
  std::string how = "encrypted between hosts by the userspace tunnel, which works on every kernel";
  if (is_by_esp(spec)) {
    how = "encrypted between hosts by kernel IPsec ESP (option encryption=esp)";
    const std::vector<const Node*> others = without(kTunnelFeature, nodes);
    if (!others.empty()) {
      how += "; the tunnel needs /dev/net/tun, which is missing on " + names_of(others);
    }
  } else if (asked != spec.options.end() && asked->second == kTunnelBackEnd) {
    how = "encrypted between hosts by the userspace tunnel (option encryption=tunnel)";
  }
  std::vector<std::string> out = {std::move(how)};
  for (std::string& warning : encryption_warnings(spec, nodes)) out.push_back(std::move(warning));
  return out;
}

}  // namespace shoal::manager::control
