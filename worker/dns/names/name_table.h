// NameTable: which names and addresses the endpoints of this host's networks have, local and remote
// alike, and what a namespace may see of them.
//
// A name is looked up for an asker that is attached to some networks, in attach order:
//   1. the whole name, among endpoint names, aliases and short ids of every attached network;
//      addresses of the first network that has one of the asked family;
//   2. `<name>.<network>`, at every split point from the right (dots are legal in both).
// If the asker's project has the name on one of those networks, only that project's entries count.
// If a service has the name, tasks with that hostname do not count, as they may be unhealthy.
// If this host has a container with a per-host name, other hosts' containers with it do not count.
// A name that exists without an address of the family is kNoData: answered empty, never forwarded.
// Nothing of a network the asker is not attached to is ever told.
//
// Case is ignored. A lookup costs a few hash probes per network and no allocation once `Answer` has
// grown. Not thread-safe: the strand owns it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <variant>
#include <vector>

#include "base/types/id.h"
#include "base/types/ip.h"
#include "worker/dns/codec/name.h"

namespace shoal::worker::dns {

struct NameEntry {
  NetworkId network;
  std::string network_name;
  std::string key;   // of the entry inside its network: an endpoint id, or a service's
  std::string name;  // what PTR answers; may be empty
  std::vector<std::string> aliases;
  std::string short_id;  // the first 12 characters of the endpoint id; may be empty
  std::vector<Ip> ips;   // both families
  // Of a network without names (Docker's default bridge): found by linked() alone.
  bool by_link_only = false;
  std::string project{};  // the stack or Compose project; may be empty
  std::string service{};  // the name of the service, if the entry is a service's

  friend bool operator==(const NameEntry&, const NameEntry&) = default;
};

// The name of a task's endpoint is SERVICE.SLOT.ID.
bool is_task_entry(const NameEntry& entry);

// The arguments of the NameTable's methods that change it.
struct RemovedName {
  NetworkId network;
  std::string key;
};
struct RemovedNames {
  NetworkId network;
};
struct ReservedNames {
  std::string project;
  std::string holder;
  std::map<std::string, std::vector<std::string>> names;
};
struct EditedAddresses {
  NetworkId network;
  std::string key;
  std::vector<Ip> added;
  std::vector<Ip> removed;
};
using NameChange =
    std::variant<NameEntry, RemovedName, RemovedNames, ReservedNames, EditedAddresses>;

enum class Found { kUnknown, kNoData, kAnswer };

struct Answer {
  std::vector<Ip> addresses;
  std::vector<Name> names;
};

// A name that several projects or services have.
struct AmbiguousName {
  std::string name;
  // Maps each owner, such as "project live", to a name that only this owner has.
  std::map<std::string, std::string> owners;
};

class NameTable {
 public:
  // As many addresses as a 64 KiB answer can hold of the larger family (28 bytes each).
  static constexpr size_t kMaxAddresses = 2300;
  // One address has one owner; a few more while gossip settles.
  static constexpr size_t kMaxReverseNames = 8;

  NameTable();
  ~NameTable();
  NameTable(NameTable&&) noexcept;
  NameTable& operator=(NameTable&&) noexcept;

  // Adds the entry or replaces the one with its (network, key). Names that cannot be domain names
  // are kept out of the index; the others of the entry are served. The network is known by the
  // network_name of the entry put last.
  void upsert(NameEntry entry);
  // Changes some addresses of an entry, without indexing its others again. An unknown entry is
  // ignored, as is an address that is already present or absent.
  void edit(const EditedAddresses& edit);
  // False when there was none.
  bool remove(const NetworkId& network, std::string_view key);
  // All entries of a network that left this host.
  void remove_network(const NetworkId& network);
  size_t size() const { return size_; }
  // Replaces the names that `holder` reserves for its project, by the name or ID of each network.
  // While no entry of the project has a reserved name, other entries with it are hidden from that
  // project. A stopped container's name therefore does not lead to another project's container.
  void reserve(const std::string& project, const std::string& holder,
               const std::map<std::string, std::vector<std::string>>& names);

  // Reports every later change, so that a copy of the table can follow. A removal is reported even
  // if this table lacks the entry, because the copy may be older.
  void observe(std::function<void(NameChange)> observer) { observer_ = std::move(observer); }
  void apply(NameChange change);
  // Returns the changes that turn an empty table into this one.
  std::vector<NameChange> contents() const;

  // These return lowercase text that is valid until the next change, and nothing for a network
  // without visible entries.
  std::string_view network_key(const NetworkId& id) const;
  std::vector<std::string_view> names_on(const NetworkId& id) const;

  // Addresses of `name`: `want_v4`, `want_v6` or both, in an order drawn from `random`. `out` is
  // replaced.
  Found lookup(std::span<const NetworkId> networks, const Name& name, bool want_v4, bool want_v6,
               uint64_t random, Answer& out, std::string_view project = {}) const;
  // The same of one network, by what a link says: also where names are found by links only.
  Found linked(const NetworkId& network, const Name& name, bool want_v4, bool want_v6, Answer& out,
               std::string_view project = {}) const;
  // Names `<endpoint>.<network>` of an address known in one of the networks. kNoData: the address
  // is known and its owner has no name.
  Found reverse(std::span<const NetworkId> networks, const Ip& ip, Answer& out) const;
  // Returns the names that have several owners for that asker, sorted. An owner is a project, or a
  // service without one. All other endpoints count as one owner, because they share an alias only
  // if a user asks for round-robin DNS.
  std::vector<AmbiguousName> ambiguous(std::span<const NetworkId> networks,
                                       std::string_view project) const;

 private:
  struct Network;
  struct Reservations;

  // Null also when its names are found by links only.
  const Network* visible(const NetworkId& id) const;
  bool project_has(const Network& network, std::string_view project, std::string_view name) const;

  std::unordered_map<NetworkId, std::unique_ptr<Network>> networks_;
  std::unique_ptr<Reservations> reservations_;
  size_t size_ = 0;
  std::function<void(NameChange)> observer_;
};

}  // namespace shoal::worker::dns
