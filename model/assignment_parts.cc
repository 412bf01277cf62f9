#include "model/assignment_parts.h"

#include <algorithm>
#include <utility>

#include "model/nat.h"

namespace shoal::manager {

Node peer_view(const Node& node) {
  Node out;
  out.id = node.id;
  out.spec.role = node.spec.role;
  out.description.hostname = node.description.hostname;
  out.description.tunnel_key = node.description.tunnel_key;
  out.description.state_version = node.description.state_version;  // Nodes of 0.6.0 read it.
  if (const auto relay = node.spec.labels.find(kRelayLabel); relay != node.spec.labels.end()) {
    out.spec.labels.insert(*relay);
  }
  out.addresses = node.addresses;
  out.version = node.version;
  return out;
}

void add_own_parts(Assignments own, EncodePart encode, PartList& out) {
  const auto add_each = [&](auto list) {
    for (auto& object : own.*list) {
      Assignments part;
      (part.*list).push_back(std::move(object));
      out.push_back(encode(part));
    }
  };
  add_each(&Assignments::files);
  add_each(&Assignments::endpoints);
  add_each(&Assignments::tasks);
  add_each(&Assignments::backend_edits);
}

PartList node_parts(const std::vector<const Node*>& nodes, EncodePart encode) {
  PartList out;
  Assignments part;
  for (size_t i = 0; i < nodes.size(); ++i) {
    // The version also counts changes that no worker is sent.
    part.nodes.emplace_back(peer_view(*nodes[i])).version = 0;
    const std::string_view first = nodes[i]->id.view().substr(0, 1);
    if (i + 1 < nodes.size() && nodes[i + 1]->id.view().starts_with(first)) continue;
    out.push_back(encode(std::exchange(part, {})));
  }
  return out;
}

PartDifference compare_parts(const PartList& current, const PartOffer& offer,
                             size_t message_bytes) {
  std::vector<std::pair<PartDigest, uint32_t>> sorted;
  sorted.reserve(offer.size());
  for (const PartDigest& digest : offer) sorted.emplace_back(digest, sorted.size());
  std::ranges::sort(sorted);
  std::vector<bool> valid(offer.size());
  PartDifference out;
  out.messages.emplace_back();
  out.compared = current.size();
  size_t bytes = 0;
  for (const PartPtr& part : current) {
    const auto found = std::ranges::lower_bound(sorted, std::pair(part->digest, uint32_t{0}));
    if (found != sorted.end() && found->first == part->digest) {
      valid[found->second] = true;
      continue;
    }
    if (bytes != 0 && bytes + part->bytes.size() > message_bytes) {
      out.messages.emplace_back();
      bytes = 0;
    }
    bytes += part->bytes.size();
    out.messages.back().push_back(part);
  }
  for (size_t i = 0; i < valid.size(); ++i) {
    if (!valid[i]) out.outdated.push_back(static_cast<uint32_t>(i));
  }
  return out;
}

void SharedParts::renew(const PartGroups::Key& key) {
  if (const auto* network = std::get_if<NetworkId>(&key.owner)) {
    return groups_.set_network(*network, source_.network(*network));
  }
  const auto& service = std::get<ServiceId>(key.owner);
  const ServiceView* const view = source_.view(service);
  if (!key.task.empty()) {
    const bool exists = view != nullptr && view->backends.contains(key.task);
    const auto* const backend = exists ? &*view->backends.find(key.task) : nullptr;
    return groups_.set_backend(service, key.task, backend);
  }
  groups_.set_view(service, view);
  for (const TaskId& task : groups_.backends_of(service)) backend_changed(service, task);
  if (view == nullptr) return;
  for (const ServiceView::Backend& each : view->backends) backend_changed(service, each.task);
}

void SharedParts::refresh(size_t budget) {
  if (encode_ == nullptr) return outdated_.clear();
  for (budget += budget / 16 * unfinished_calls_; budget > 0 && !outdated_.empty(); --budget) {
    renew(outdated_.extract(outdated_.begin()).value());
  }
  unfinished_calls_ = is_current() ? 0 : unfinished_calls_ + 1;
}

PartList SharedParts::parts(PartOffer offer) {
  if (nodes_.empty()) nodes_ = node_parts(source_.nodes(), encode_);
  PartList out = nodes_;
  std::ranges::sort(offer);
  for (size_t index = 0; index < groups_.groups().size(); ++index) {
    const PartGroups::Group& group = groups_.groups()[index];
    if (group.members.empty()) continue;
    if (std::ranges::binary_search(offer, group.digest)) {
      out.push_back(
          std::make_shared<const AssignmentPart>(AssignmentPart{group.digest, {}, index}));
      continue;
    }
    for (const auto& [key, member] : group.members) out.push_back(member.part);
  }
  return out;
}

PartPtr SharedParts::part_of(const SharedNews& message) {
  if (const auto known = messages_.find(message); known != messages_.end()) return known->second;
  std::erase_if(messages_, [](const auto& each) { return each.first.use_count() == 1; });
  return messages_[message] = encode_(*message);
}

}  // namespace shoal::manager
