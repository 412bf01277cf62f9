// InheritedNames: the names that an earlier daemon left in the data plane process.
//
// A restarted daemon learns its names again from the disk, the managers and gossip, which takes
// some seconds. The process keeps answering the old names meanwhile. This class tracks which of
// them the new daemon has not mentioned yet, so that they can be removed once it has caught up.
//
// Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "worker/dns/names/entry_kinds.h"
#include "worker/dns/names/name_table.h"

namespace shoal::worker::dns {

class InheritedNames {
 public:
  InheritedNames() = default;
  // `contents` is a result of NameTable::contents().
  explicit InheritedNames(std::vector<NameChange> contents);

  // Notes a change of the new daemon. Appends the removals that it implies: an endpoint or service
  // that was recreated meanwhile must not share its name with its predecessor, and an old
  // endpoint's name must not lead to the new owner of its address.
  void follow(const NameChange& change, std::vector<NameChange>& removals);
  // Returns what is still inherited, for a new process.
  std::vector<NameChange> contents() const;
  // Returns the changes that remove everything that is still inherited, and forgets it. While any
  // nodes are `awaited`, it removes only the entries with the tag of another node.
  std::vector<NameChange> take_removals(const std::set<NodeId>& awaited = {});

 private:
  using Key = std::pair<std::string, std::string>;

  std::map<NetworkId, std::map<std::string, NameEntry>> entries_;  // by their keys
  // The network, the name and the key of each entry that was inherited.
  std::set<std::tuple<NetworkId, std::string, std::string>> by_name_;
  // The same with each address of an endpoint. A service's entry lists addresses that others own.
  std::set<std::tuple<NetworkId, Ip, std::string>> by_ip_;
  std::map<Key, ReservedNames> reservations_;  // by project and holder
};

}  // namespace shoal::worker::dns
