#include "node/state_tool/inspect_local.h"

#include <filesystem>

#include "worker/host/local/adapters.h"
#include "worker/host/local/book.h"
#include "worker/host/local/plugin_shell.h"

namespace shoal::node {
namespace {

std::string network_text(const manager::Network& network) {
  std::string text = network.id.str() + " \"" + network.spec.name + "\", " + network.spec.driver;
  for (const manager::Subnet& subnet : network.subnets) text += ", " + subnet.prefix.str();
  return text;
}

std::string endpoint_text(const worker::Attachment& attachment) {
  const manager::Endpoint& endpoint = attachment.endpoint;
  std::string text = endpoint.id.str() + " \"" + endpoint.spec.name + "\" on network \"" +
                     attachment.network_name + "\"";
  for (const Prefix& address : endpoint.addresses) text += ", " + address.str();
  const bool attached = attachment.phase == worker::Attachment::Phase::kAttached;
  return text + (attached ? "" : ": incomplete, will be rolled back at the next start");
}

}  // namespace

bool has_local_state(const std::string& state_dir) {
  std::error_code error;
  return std::filesystem::exists(state_dir + "/local_networks", error);
}

void inspect_local(const std::string& state_dir, bool dump, Inspection& out) {
  const auto loaded = worker::LocalDirectory::load(state_dir);
  if (!loaded) {
    out.problems.push_back(loaded.error().message);
    return;
  }
  const auto& networks = loaded->networks.networks;
  const auto& endpoints = loaded->endpoints;
  out.text += "local networks: " + std::to_string(networks.size()) +
              ", endpoints: " + std::to_string(endpoints.size()) + "\n";
  for (const manager::Network& network : networks) {
    if (dump) out.text += "  " + network_text(network) + "\n";
  }
  if (const auto ledger = worker::PluginShell::load(state_dir); !ledger) {
    out.problems.push_back(ledger.error().message);
  } else if (!ledger->empty()) {
    out.text += "plugin networks and endpoints: " + std::to_string(ledger->size()) + "\n";
  }
  worker::Book book({});
  for (const manager::Network& network : networks) {
    if (const Status sound = book.restore(network); !sound) {
      out.problems.push_back(sound.error().message);
    }
  }
  for (const auto& [id, attachment] : endpoints) {
    if (dump) out.text += "  " + endpoint_text(attachment) + "\n";
    if (attachment.phase != worker::Attachment::Phase::kAttached) continue;
    // Endpoint records are not synced, so after a power failure they may be older than the
    // networks.
    if (const Status sound = book.restore(attachment.endpoint); !sound) {
      out.text += "  shoald will remove a stale endpoint: " + sound.error().message + "\n";
    }
  }
}

}  // namespace shoal::node
