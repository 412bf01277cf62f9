// FormerNames keeps a project's name from resolving to another project's endpoint after its own
// endpoint is gone. It follows the changes of a NameTable, and returns reservations for that table.
//
//   - The names of a project's containers, on any host, stay reserved until this host knows of no
//     container of that project.
//   - The managers remember the names of removed services, and tag the stack's other services.
//   - A service's name stays reserved for kGrace after its record or its tag is gone. That bridges
//     the steps of a deployment, which drops the tags and creates the service in any order.
//
// Pure.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/types/time.h"
#include "worker/dns/names/name_table.h"

namespace shoal::worker::dns {

class FormerNames {
 public:
  static constexpr Duration kGrace = std::chrono::seconds(10);
  // For each project and network. Each of the project's lookups searches them.
  static constexpr size_t kMaxNames = 256;

  // Takes an earlier result of stored(), and ignores any other text. These projects stay until
  // finish_restoring(), while their containers are found.
  void restore(std::string_view text);
  void finish_restoring();

  void follow(const NameChange& change, Instant now);
  void tick(Instant now);
  Instant next_deadline() const;  // max() when idle
  // Returns the arguments for NameTable::reserve().
  std::vector<ReservedNames> take_effects() { return std::exchange(effects_, {}); }

  // Tells whether stored() has changed since the last call.
  bool take_changed() { return std::exchange(changed_, false); }
  // Returns the containers' names: a version, and then lines of "PROJECT NETWORK-ID NAME".
  std::string stored() const;

 private:
  struct Project {
    std::set<std::string> members;  // entries and holders
    std::map<std::string, std::vector<std::string>> names;
  };
  struct Entry {
    std::string project;
    std::set<std::string> service_names;  // with those of its tags
    bool has_tags = false;
  };
  using Place = std::pair<NetworkId, std::string>;
  struct Grace {
    Instant end;
    std::string project;
    std::string holder;
  };

  void put(const NameEntry& entry, Instant now);
  void retire(const Place& place, const Entry& old, const Entry& next, Instant now);
  void leave(const std::string& project, const std::string& member);

  std::map<std::string, Project> projects_;
  std::map<Place, Entry> entries_;
  std::deque<Grace> graces_;
  uint64_t graces_begun_ = 0;
  std::vector<ReservedNames> effects_;
  bool changed_ = false;
};

}  // namespace shoal::worker::dns
