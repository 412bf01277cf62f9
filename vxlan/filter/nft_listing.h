// nft::Listing is one of Shoal's tables as the kernel lists it, used to detect changes by other
// processes. No IO.
//
// It keeps netlink attributes as opaque bytes and never interprets expressions or user data, so it
// is safe whatever another program wrote into the table. It leaves out what changes by itself or on
// a reload: handles, counter values and expiry times.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan::nft {

class Listing {
 public:
  // Returns what the kernel would list after writing the table.
  static Listing of(const Table& table);

  // Adds one message (header included) that describes the table or a part of it. Other messages are
  // ignored.
  void add(ByteView message);

  // Records that an element of a named set was added or removed.
  void change_element(const MapElement& element, bool added);

  bool exists() const { return exists_; }
  // Whether the table or one of its chains has a comment.
  bool has_comment() const { return has_comment_; }
  std::vector<std::string> chain_names() const;
  std::vector<std::string> set_names(bool only_anonymous) const;

  // Whether this is the table `wanted`, apart from the elements of named sets. Attributes that only
  // a newer kernel lists make no difference.
  bool matches(const Listing& wanted) const;
  // Returns bytes that are equal for two listings of an unchanged table; empty if it does not
  // exist.
  std::string fingerprint() const;

 private:
  using Attributes = std::map<int, Bytes>;
  struct Expression {
    std::string name;
    Attributes attributes;
  };
  struct ListedChain {
    Attributes hook;
    Attributes settings;
    std::vector<std::vector<Expression>> rules;
  };
  struct ListedSet {
    bool anonymous = false;
    Attributes definition;
    std::set<Attributes> elements;
  };

  void add_rule(const std::string& chain, ByteView expressions);
  static bool chain_matches(const ListedChain& listed, const ListedChain& wanted);

  bool exists_ = false;
  bool dormant_ = false;
  bool has_comment_ = false;
  uint32_t parts_ = 0;  // the number of chains, sets, objects and flowtables
  std::map<std::string, ListedChain> chains_;
  std::map<std::string, ListedSet> sets_;
};

}  // namespace shoal::vxlan::nft
