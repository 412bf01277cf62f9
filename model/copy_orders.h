// The leader tells a node what a task expects of each local volume and bound path, and the node
// compares that with what it has. No task starts on an outdated copy, or on files outside its
// slot's node, unless the operator has named them. Files in the way are set aside, and never
// deleted. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/objects.h"

namespace shoal::manager {

struct CopyOrder {
  // The numbers are those of dispatch.proto.
  enum class Kind : uint8_t {
    kAny = 0,       // The slot has no record of this storage. The leader sends no such order.
    kRecorded = 1,  // The slot's record says that its data is here.
    kEmpty = 2,     // The slot has left its data on another node.
    kChosen = 3,    // The operator has named the copy on this node.
  };

  std::string name;  // a volume's name on the node, or an absolute path
  Kind kind = Kind::kAny;
  std::string id{};  // A node carries out kEmpty and kChosen once, however many tasks bring them.
  WallTime chosen_at{};  // A choice does not override a later mark.
  std::string source{};  // for kChosen: the copy that was set aside, and is to come back

  friend bool operator==(const CopyOrder&, const CopyOrder&) = default;
};

// A move has taken the data of this copy to another node.
struct OutdatedMark {
  NodeId moved_to;
  std::string moved_to_name{};
  std::string move{};  // its ID
  WallTime at{};

  friend bool operator==(const OutdatedMark&, const OutdatedMark&) = default;
};

// What a node knows of one volume or path.
struct CopyFacts {
  bool has_files = false;
  std::optional<OutdatedMark> mark{};  // It outlasts the files.
  std::string last_order{};            // the ID of the last order that was carried out
  std::string user{};                  // a running container that mounts it
};

// After every step but kUse, the node removes the mark and stores the order's ID, in one write.
enum class CopyStep : uint8_t {
  kUse,        // Nothing changes.
  kAdopt,      // The files stay.
  kSetAside,   // An empty directory takes the place of the files.
  kBringBack,  // The files, if any, are set aside, and CopyOrder::source takes their place.
};

// What a task brings to its node.
struct CopyOrders {
  std::vector<CopyOrder> orders{};
  // These three serve the error messages.
  std::string service{};
  uint32_t slot = 0;  // 0 for a job or a global service, which cannot choose a copy
  std::string node{};

  // Returns an order of the kind kAny if there is none for `name`.
  CopyOrder of(const std::string& name) const;
};

// Decides whether a task may start on the storage `name`, and after which step. An error rejects
// the task, unless it has the reason kSecondWriter: the task then waits for a container to stop.
Result<CopyStep> judge_copy(const CopyOrders& task, const std::string& name,
                            const CopyFacts& facts);

// Returns true for a node of 0.6.0, which starts a task on whatever files it has.
bool ignores_copy_orders(const Node& node);

// Returns "volume NAME" or "path NAME".
std::string storage_title(const std::string& name);
// Returns "`shoal service use-copy SERVICE NODE`", with the further arguments that are needed.
std::string use_copy_command(const std::string& service, uint32_t slot, const std::string& node,
                             const std::vector<std::string>& copies = {});

// Returns NAME.set-aside for the number 1, and NAME.set-aside-NUMBER otherwise.
std::string set_aside_name(const std::string& name, int number);
// Returns the name that a copy had before it was set aside, or "" if `name` is no such copy. It
// also knows the names that 0.6.0 gave.
std::string original_of_copy(std::string_view name);

}  // namespace shoal::manager
