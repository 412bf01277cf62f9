#include "vxlan/plan/provided.h"

#include <algorithm>

#include "base/types/strings.h"
#include "vxlan/plan/endpoint_mtu.h"
#include "vxlan/plan/plan_handover.h"

namespace shoal::vxlan {

void Provided::review(const EndpointId& id, const NamespaceState& inside) {
  const Link* const link = find_interface(inside, id);
  // The kernel has removed IPv6 from such a link, and Shoal adds it again with a larger MTU.
  if (link != nullptr && link->mtu < kMinLinkMtuV6) {
    std::erase_if(
        done, [&](const Provision& each) { return each.endpoint == id && each.prefix.ip.is_v6(); });
  }
  for (const Provision& each : Provisions(done)) {
    if (each.kind != Provision::Kind::kRoute || each.endpoint != id) continue;
    const auto is_it = [&](const Route& route) {
      return route.ours && route.destination == each.prefix;
    };
    const bool deleted = link != nullptr ? std::ranges::none_of(inside.routes, is_it)
                                         : edits.deleted.contains(each.prefix);
    if (deleted || edits.replaced.contains(each.prefix)) note_removed(each.prefix);
  }
}

void Provided::note_removed(const Prefix& destination) {
  std::erase_if(done, [&](const Provision& each) {
    return each.kind == Provision::Kind::kRoute && each.prefix == destination;
  });
  done.insert({Provision::Kind::kRemoved, {}, destination});
}

void Provided::forget(const EndpointId& id) {
  std::erase_if(done, [&](const Provision& each) { return each.endpoint == id; });
  end_if_unused(done, process);
}

void Provided::forget_absent(const NamespaceState& inside) {
  for (const Provision& each : Provisions(done)) {
    if (each.kind != Provision::Kind::kEndpoint) continue;
    if (find_interface(inside, each.endpoint) == nullptr) forget(each.endpoint);
  }
  end_if_unused(done, process);
}

void end_if_unused(Provisions& provisions, const std::string& process) {
  using Kind = Provision::Kind;
  if (std::ranges::contains(provisions, Kind::kEndpoint, &Provision::kind)) return;
  const Provision own{Kind::kProcess, EndpointId(process)};
  const bool lives_on = provisions.contains(own) &&
                        std::ranges::contains(provisions, Kind::kRemoved, &Provision::kind);
  std::erase_if(provisions, [&](const Provision& each) {
    return !lives_on || (each.kind != Kind::kRemoved && each != own);
  });
}

std::string to_text(const Provisions& provisions) {
  std::string text;
  for (const Provision& each : provisions) {
    text += static_cast<char>(each.kind);
    text += " " + each.prefix.str() + " " + each.endpoint.str() + "\n";
  }
  return text;
}

Provisions parse_provisions(std::string_view text) {
  Provisions provisions;
  for (const std::string_view line : split(text, '\n')) {
    std::vector<std::string_view> words = split_words(line);
    words.resize(3);
    const Result<Prefix> prefix = Prefix::parse(words[1]);
    if (!prefix || words[0].size() != 1 || !std::string_view("eiarxp").contains(words[0])) continue;
    provisions.insert(
        {static_cast<Provision::Kind>(words[0][0]), EndpointId(std::string(words[2])), *prefix});
  }
  return provisions;
}

}  // namespace shoal::vxlan
