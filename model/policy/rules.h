// The rules of a network policy, with their only parser and printer.
//
// A policy is a list of allowed connections for each direction. It has no deny rules and no order.
// A direction without a list is open, and an empty list (`none`) allows nothing.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "model/objects.h"
#include "model/port.h"

namespace shoal::policy {

inline constexpr char kInLabel[] = "shoal.allow.in";
inline constexpr char kOutLabel[] = "shoal.allow.out";
inline constexpr char kPublishedLabel[] = "shoal.allow.published";
inline constexpr char kModeLabel[] = "shoal.policy";

// This applies to each direction. manager::kMaxPolicyText bounds the text.
inline constexpr size_t kMaxRules = 16'384;

struct Ports {
  PortRange range;
  PortProtocol protocol = PortProtocol::kTcp;  // TCP or UDP

  friend auto operator<=>(const Ports&, const Ports&) = default;
};

enum class PeerKind : uint8_t { kService, kSelf, kContainer };

// A rule of shoal.allow.in.
struct PeerRule {
  PeerKind kind = PeerKind::kService;
  std::string name;            // `*` matches any characters; empty for kSelf
  std::optional<Ports> ports;  // absent: every port of every protocol

  friend auto operator<=>(const PeerRule&, const PeerRule&) = default;
};

// A rule of shoal.allow.out, or of shoal.allow.published, whose ports are the published ones.
struct AddressRule {
  std::optional<Prefix> prefix;  // without host bits; absent: `internet`, which only `out` has
  std::optional<Ports> ports;    // absent: every port of every protocol

  friend auto operator<=>(const AddressRule&, const AddressRule&) = default;
};

// The rules keep the order of the text. They can repeat and overlap.
struct Policy {
  std::optional<std::vector<PeerRule>> in;
  std::optional<std::vector<AddressRule>> out;
  std::optional<std::vector<AddressRule>> published;
  bool audit = false;  // Nothing is dropped, and all directions are recorded.

  friend bool operator==(const Policy&, const Policy&) = default;
};

// Each returns kInvalidArgument with the offending rule and the reason.
Result<std::vector<PeerRule>> parse_in_rules(std::string_view text);
Result<std::vector<AddressRule>> parse_out_rules(std::string_view text);
Result<std::vector<AddressRule>> parse_published_rules(std::string_view text);

// The error also names the label.
Result<Policy> parse_policy(const manager::PolicyText& text);
// For workers, which must fail closed: a direction that cannot be parsed allows nothing.
Policy parse_policy_or_deny(const manager::PolicyText& text);

// These return the text that the parser reads. An empty list is "none".
std::string to_string(const Ports& ports);
std::string to_string(const PeerRule& rule);
std::string to_string(const AddressRule& rule);
std::string to_string(std::span<const PeerRule> rules);
std::string to_string(std::span<const AddressRule> rules);

}  // namespace shoal::policy
