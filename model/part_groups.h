// PartGroups sorts the networks, services and backends into a fixed number of groups.
//
// Each object is one part (assignment_parts.h), and a group's digest is the sum of its parts'
// digests. A change therefore costs the encoding of one object, and two nodes compare all of their
// objects by a few digests. It is pure.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "model/session_messages.h"

namespace shoal::manager {

using PartDigest = std::array<uint8_t, 16>;

struct AssignmentPart {
  PartDigest digest{};
  std::string bytes;              // a ManagerMessage that has nothing but lists of assignments
  std::optional<size_t> group{};  // The part stands for this whole group, and has no bytes.
};
using PartPtr = std::shared_ptr<const AssignmentPart>;
using PartList = std::vector<PartPtr>;
// A shell supplies it, because pure code cannot use Protobuf.
using EncodePart = PartPtr (*)(const Assignments&);

ServiceView without_backends(const ServiceView& view);

class PartGroups {
 public:
  static constexpr size_t kPerKind = 64;
  // This last group has the backends without addresses. Nodes know different ones of those, so the
  // group is never compared.
  static constexpr size_t kWithoutAddresses = 3 * kPerKind;

  struct Key {
    std::variant<NetworkId, ServiceId> owner;
    TaskId task{};  // of a backend

    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Member {
    PartDigest digest{};
    PartPtr part;  // It is null unless the bytes are kept.
  };
  struct Group {
    PartDigest digest{};
    std::map<Key, Member> members;
  };

  PartGroups(EncodePart encode, bool keeps_bytes) : encode_(encode), keeps_bytes_(keeps_bytes) {}

  // A null object removes the part. A view's part omits its backends.
  void set_network(const NetworkId& id, const Network* network);
  void set_view(const ServiceId& id, const ServiceView* view);
  void set_backend(const ServiceId& service, const TaskId& task,
                   const ServiceView::Backend* backend);

  const std::vector<Group>& groups() const { return groups_; }
  size_t network_count() const;
  std::vector<TaskId> backends_of(const ServiceId& service) const;

 private:
  void erase(size_t group, const Key& key);
  void insert(size_t group, const Key& key, const Assignments& content);

  EncodePart encode_;
  bool keeps_bytes_;
  std::vector<Group> groups_{kWithoutAddresses + 1};
};

}  // namespace shoal::manager
