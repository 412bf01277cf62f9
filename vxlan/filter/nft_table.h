// nft::Table describes an nftables table with its sets, maps, counters and chains. Every table of
// Shoal is built from these values and written by netlink (filter.h). Pure.
//
//     nft::Table table{{TableFamily::kInet, "example"}};
//     table.sets.push_back({.name = "links", .key = {kIifname}});
//     table.sets.back().add(Fields().ifname("eth0"));
//     const Rule rule = Rule().in({kIifname}, "links").drop();
//     table.chains.push_back({"input", Hook{kFilter, kInput, 0}, {rule}});
//     run_rules(space, Transaction::replacing(table), {});
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/codec/bytes.h"
#include "vxlan/filter/nft_rule.h"

namespace shoal::vxlan {

// The kernel's numbers.
enum class TableFamily : uint8_t { kInet = 1, kIp = 2, kNetdev = 5, kBridge = 7, kIp6 = 10 };

struct TableId {
  TableFamily family = TableFamily::kInet;
  std::string_view name;  // a constant

  std::string str() const;  // "inet shoal"
  friend bool operator==(const TableId&, const TableId&) = default;
};

// The key or the value of an element: one field, or several that are padded to four bytes each.
class Fields {
 public:
  Fields& protocol(uint8_t number);
  Fields& port(uint16_t number);
  Fields& ip(const Ip& address);
  Fields& mac(const Mac& address);
  Fields& ifname(std::string_view name);
  // These are in the host's byte order.
  Fields& mark(uint32_t value);
  Fields& zone(uint16_t value);
  // Adds a field of any other type.
  Fields& add(ByteView field);

  const Bytes& bytes() const { return bytes_; }

 private:
  Bytes bytes_;
};

// One element of a map or set, as the kernel stores it.
struct MapElement {
  std::string_view map;  // a constant
  Bytes key;
  Bytes key_end;  // the last key of an interval; otherwise empty
  Bytes value;    // empty in a set

  static MapElement make(std::string_view map, const Fields& key, const Fields& value = {}) {
    return {map, key.bytes(), {}, value.bytes()};
  }
  friend auto operator<=>(const MapElement&, const MapElement&) = default;
};

namespace nft {

// limit rate PACKETS/UNIT burst BURST packets
struct Limit {
  uint32_t packets = 0;
  uint32_t unit_seconds = 1;
  uint32_t burst = 0;
};

// A set, or a map if it has `value` or `verdicts`. Its types are those of the fields.
struct Set {
  std::string name;
  Key key;
  Key value;
  bool verdicts = false;  // maps each key to "goto CHAIN"; an element's value is the chain's name
  // The elements are intervals, which must not overlap in a map or in a concatenation. The kernel
  // stores an interval of a single field as two elements, so NetfilterSocket cannot change those.
  bool interval = false;
  // Rules add the elements (Rule::update), which expire after this time.
  uint32_t timeout_ms = 0;
  uint32_t max_size = 0;             // 0: unlimited
  std::vector<MapElement> elements;  // in any order; duplicates are ignored
  // A set may have one of these. Each element then counts the packets that a rule finds in the set
  // or adds to it, or has its own token bucket, beyond which the rule ends.
  bool counts = false;
  std::optional<Limit> limit;

  void add(const Fields& element, const Fields& mapped = {});
  void add_interval(const Fields& first, const Fields& last, const Fields& mapped = {});
  // Adds those of `all` that name this set.
  void add_own(std::span<const MapElement> all);
};

enum ChainType : uint8_t { kFilter, kNat, kRoute };
enum HookPoint : uint8_t {
  kPrerouting,
  kInput,
  kForward,
  kOutput,
  kPostrouting,
  kIngress,
  kEgress
};
// The priorities that nft calls raw, mangle, dstnat and srcnat. "filter" is 0.
inline constexpr int32_t kRaw = -300, kMangle = -150, kDstnat = -100, kSrcnat = 100;
// The kernel runs all NAT chains of a hook together, until one of them translates the packet. Their
// priorities only order them among themselves, and this one follows those of other programs.
inline constexpr int32_t kLastNat = 10'000;

// Where the kernel calls a base chain. The policy is always accept.
struct Hook {
  ChainType type = kFilter;
  HookPoint point = kInput;
  int32_t priority = 0;
  std::string device;  // for kIngress and kEgress
};

struct Chain {
  std::string name;
  std::optional<Hook> hook;  // none: only other chains enter it
  std::vector<Rule> rules;
};

struct Table {
  TableId id;
  std::vector<std::string> counters;
  std::vector<Set> sets;
  std::vector<Chain> chains;
  // Only the socket that adds the table can change it, and closing that socket removes it.
  bool owned = false;
};

// The kernel applies a transaction completely or not at all, and no packet sees a part of it.
struct Transaction {
  std::vector<TableId> removed;  // first; a table that does not exist is no error
  std::vector<Table> added;      // to a table that exists, its parts are added

  static Transaction removing(TableId id) { return {{id}, {}}; }
  static Transaction replacing(Table table) {
    Transaction out = removing(table.id);
    out.added.push_back(std::move(table));
    return out;
  }
};

}  // namespace nft
}  // namespace shoal::vxlan
