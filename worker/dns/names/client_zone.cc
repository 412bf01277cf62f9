#include "worker/dns/names/client_zone.h"

#include <algorithm>
#include <array>
#include <vector>

#include "base/types/client_suffix.h"
#include "base/types/format.h"

namespace shoal::worker::dns {

std::optional<ZoneName> in_client_zone(const NameTable& names, std::span<const NetworkId> networks,
                                       const Name& name) {
  std::array<char, kMaxNameSize> buffer;
  std::string_view text = name.key(buffer);
  if (!text.ends_with(kClientSuffix)) return std::nullopt;
  text.remove_suffix(kClientSuffix.size());
  std::optional<ZoneName> found;
  for (const NetworkId& id : networks) {
    const std::string_view key = names.network_key(id);
    if (key.empty() || !text.ends_with(key)) continue;
    const std::string_view host = text.substr(0, text.size() - key.size());
    if (host.empty()) return ZoneName{id, Name()};
    const std::optional<Name> parsed = host.ends_with('.') ? Name::from_text(host) : std::nullopt;
    if (parsed && (!found || parsed->size() < found->host.size())) found = ZoneName{id, *parsed};
  }
  return found;
}

std::string client_records(const NameTable& names, const NetworkId& network) {
  std::vector<std::string_view> sorted = names.names_on(network);
  std::ranges::sort(sorted);
  std::string out;
  Answer answer;
  for (const std::string_view text : sorted) {
    const std::optional<Name> name = Name::from_text(text);
    if (!name) continue;
    names.linked(network, *name, true, true, answer);
    for (const Ip& ip : answer.addresses) out += format("{} {}\n", ip.str(), text);
  }
  return out;
}

}  // namespace shoal::worker::dns
