#include "worker/session/known_addresses.h"

#include "base/types/strings.h"

namespace shoal::worker {

std::string encode_known_addresses(const KnownAddresses& known) {
  std::string out;
  const auto add = [&out](const char* kind, const std::map<NodeId, HostPort>& entries) {
    for (const auto& [node, address] : entries)
      out += kind + node.str() + " " + address.str() + "\n";
  };
  add("manager ", known.managers);
  add("peer ", known.peers);
  return out;
}

KnownAddresses decode_known_addresses(std::string_view text) {
  KnownAddresses out;
  // A last line without its end was cut off.
  for (const std::string_view line : split(text.substr(0, text.rfind('\n') + 1), '\n')) {
    const std::vector<std::string_view> words = split(line, ' ');
    if (words.size() != 3 || (words[0] != "manager" && words[0] != "peer")) continue;
    auto& entries = words[0] == "manager" ? out.managers : out.peers;
    const Result<HostPort> address = HostPort::parse(std::string(words[2]));
    if (address && is_id(words[1]) && entries.size() < KnownAddresses::kMaxEntries) {
      entries[NodeId(std::string(words[1]))] = *address;
    }
  }
  return out;
}

}  // namespace shoal::worker
