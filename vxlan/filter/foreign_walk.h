// Follows a sample packet through another firewall's rules, for both nftables and iptables.
//
// A condition that is not understood may or may not match, and the walk follows both branches. A
// packet counts as dropped only if every branch drops it, so unusual rules cause no false alarm.
// Only the child process of foreign_check.h runs this code.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec/bytes.h"
#include "vxlan/filter/foreign_advice.h"

namespace shoal::vxlan::foreign {

enum class Match : uint8_t { kNo, kMaybe, kYes };

inline Match match_if(bool matches) { return matches ? Match::kYes : Match::kNo; }
inline Match both(Match a, Match b) { return std::min(a, b); }
inline Match negated_if(bool negate, Match match) {
  return negate && match != Match::kMaybe ? match_if(match == Match::kNo) : match;
}

// What one rule does with the packet.
struct Effect {
  enum class Verdict : uint8_t { kContinue, kAccept, kDrop, kReturn, kJump, kGoto };
  Match match = Match::kYes;
  Verdict verdict = Verdict::kContinue;
  std::string chain;  // for kJump and kGoto
  uint64_t handle = 0;
  bool rejects = false;
};

enum class Fate : uint8_t { kMayPass, kDroppedByPolicy, kDroppedByRule };

// Passes the effects of a chain's rules on the packet to `visit`, in order, while it returns true.
using VisitEffect = std::function<bool(const Effect&)>;
using ChainEffects = std::function<void(const std::string& chain, const VisitEffect& visit)>;
// `culprit` receives what drops the packet. If the packet may pass, it receives what may drop it.
using Culprit = std::optional<RulePlace>;
// `has_marks` says that the rules change the packet, so that a chain's outcome may differ each
// time.
Fate walk(const ChainEffects& effects, const std::string& base_chain, bool policy_drops,
          Culprit* culprit = nullptr, bool has_marks = false);

// These interpret the extensions of iptables, which iptables-nft stores inside nftables rules.
Match match_extension(std::string_view name, uint32_t revision, ByteView info,
                      const SamplePacket& packet);
Effect::Verdict target_verdict(std::string_view name);

// Returns zeros if `bytes` is too short.
template <typename Part>
Part read_at(ByteView bytes, size_t offset = 0) {
  Part part{};
  if (offset <= bytes.size() && sizeof part <= bytes.size() - offset) {
    std::memcpy(&part, bytes.data() + offset, sizeof part);
  }
  return part;
}

// The first five have the kernel's numbers.
enum class ChainHook : uint8_t {
  kPrerouting,
  kInput,
  kForward,
  kOutput,
  kPostrouting,
  kIngress,
  kEgress
};

// A base chain that can drop packets. `about` has no links yet.
struct BaseChain {
  ForeignDrop about;
  std::function<Fate(const SamplePacket&, Culprit*)> fate;
  ChainHook hook = ChainHook::kInput;
  int32_t priority = 0;
  std::vector<std::string> devices;  // for kIngress and kEgress
};

}  // namespace shoal::vxlan::foreign
