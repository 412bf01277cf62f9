#include "model/assignment_parts.h"

#include <algorithm>
#include <utility>

#include "model/nat.h"

namespace shoal::manager {
namespace {

// Backends share a part if their IDs begin alike, so that one change leaves the other parts as they
// are. Random IDs have 16 first characters, and about 540 first pairs.
constexpr size_t kMaxBackendPrefix = 2;
size_t backend_prefix_length(size_t backends) {
  if (backends <= 128) return 0;
  return backends <= 4096 ? 1 : kMaxBackendPrefix;
}

// This character sorts after all characters of an ID.
constexpr char kAfterIds = '~';

std::string part_key(const NodeId& id) { return "node/" + id.str().substr(0, 1); }
std::string part_key(const NetworkId& id) { return "network/" + id.str(); }
std::string part_key(const ServiceId& id) { return "service/" + id.str(); }
std::string part_key(const ServiceId& id, const std::string& prefix) {
  return part_key(id) + '/' + prefix;
}

// The binding stops compiling when the view gets another member.
ServiceView without_backends(const ServiceView& view) {
  const auto& [id, name, ports, networks, backends, affinity, rules, stack, floating, local] = view;
  return {id, name, ports, networks, {}, affinity, rules, stack, floating, local};
}

}  // namespace

Node peer_view(const Node& node) {
  Node out;
  out.id = node.id;
  out.spec.role = node.spec.role;
  out.description.hostname = node.description.hostname;
  out.description.tunnel_key = node.description.tunnel_key;
  out.description.state_version = node.description.state_version;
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

void SharedParts::forget(const std::string& key) {
  current_ = false;
  cache_.erase(key);
}

void SharedParts::node_changed(const NodeId& id) { forget(part_key(id)); }

void SharedParts::network_changed(const NetworkId& id) { forget(part_key(id)); }

void SharedParts::service_changed(const ServiceId& id) {
  current_ = false;
  cache_.erase(cache_.lower_bound(part_key(id)), cache_.lower_bound(part_key(id) + kAfterIds));
}

void SharedParts::backend_changed(const ServiceId& service, const TaskId& task) {
  current_ = false;
  for (size_t length = 0; length <= kMaxBackendPrefix && !cache_.empty(); ++length) {
    forget(part_key(service, task.str().substr(0, length)));
  }
}

void SharedParts::list(const std::string& key, const std::function<void(Assignments&)>& fill) {
  auto cached = cache_.find(key);
  if (cached == cache_.end()) {
    if (budget_ == 0) {
      current_ = false;
      return;
    }
    Assignments part;
    fill(part);
    budget_ -= std::min(budget_, 1 + part.nodes.size() + part.backend_edits.size());
    cached = cache_.emplace(key, encode_(part)).first;
  }
  parts_.push_back(cached->second);
}

void SharedParts::list_service(const ServiceView& view) {
  list(part_key(view.id),
       [&](Assignments& part) { part.services.push_back(without_backends(view)); });
  const size_t length = backend_prefix_length(view.backends.size());
  for (auto first = view.backends.begin(); current_ && first != view.backends.end();) {
    const std::string prefix = first->task.str().substr(0, length);
    const auto end = view.backends.lower_bound(TaskId(prefix + kAfterIds));
    list(part_key(view.id, prefix), [&](Assignments& part) {
      for (auto each = first; each != end; ++each) {
        part.backend_edits.push_back({view.id, each->task, *each});
      }
    });
    first = end;
  }
}

void SharedParts::refresh(const Objects& objects, size_t budget) {
  budget_ = budget + budget / 16 * unfinished_calls_;
  current_ = true;
  parts_.clear();
  for (auto first = objects.nodes.begin(); first != objects.nodes.end();) {
    const NodeId& id = (*first)->id;
    const auto end = std::find_if(first, objects.nodes.end(), [&id](const Node* node) {
      return !node->id.view().starts_with(id.view().substr(0, 1));
    });
    list(part_key(id), [&](Assignments& part) {
      // The version also counts changes that no worker is sent.
      for (auto each = first; each != end; ++each)
        part.nodes.emplace_back(peer_view(**each)).version = 0;
    });
    first = end;
  }
  for (const Network* network : objects.networks) {
    list(part_key(network->id), [&](Assignments& part) { part.networks.push_back(*network); });
  }
  for (const ServiceView* view : objects.services) list_service(*view);
  unfinished_calls_ = current_ ? 0 : unfinished_calls_ + 1;
}

PartPtr SharedParts::part_of(const SharedNews& message) {
  if (const auto known = messages_.find(message); known != messages_.end()) return known->second;
  std::erase_if(messages_, [](const auto& each) { return each.first.use_count() == 1; });
  return messages_[message] = encode_(*message);
}

}  // namespace shoal::manager
