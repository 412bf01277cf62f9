// Probe follows the first packet of an ordinary outside client through other firewalls' rules, and
// finds the region of addresses and ports around it whose packets have the same fate. A few hundred
// probes therefore cover every address and port (input_verdict.h).
//
// Unlike a plain sample packet, a probe has one fate, and it carries marks from chain to chain. The
// client stays within every rate limit, is on no list that Shoal cannot read, and meets no
// condition that Shoal does not understand. Rules that ban single clients are skipped.
//
// Only the child process of foreign_check.h runs this code.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/types/result.h"
#include "vxlan/filter/foreign_walk.h"
#include "vxlan/filter/input_verdict.h"

namespace shoal::vxlan::foreign {

class Probe {
 public:
  using Number = unsigned __int128;
  enum Axis : uint8_t { kDestination, kPort, kSource, kAxes };
  using Point = std::array<Number, kAxes>;
  struct Region {
    Point first{};
    Point last{~Number{0}, ~Number{0}, ~Number{0}};

    void narrow(const Region& other);
    // Returns 1 plus the last axis that has a bound, or 0.
    size_t depth() const;
    friend bool operator==(const Region&, const Region&) = default;
  };
  struct Marks {
    uint32_t packet = 0;
    uint32_t connection = 0;

    friend bool operator==(const Marks&, const Marks&) = default;
  };
  // kSubnets also skips the rules that ban whole ranges of clients.
  enum class Bans : uint8_t { kAddresses, kSubnets };
  // Returns the index of the cause if the packet is dropped.
  using Judge = std::function<std::optional<size_t>(const SamplePacket&)>;

  // Returns the closed ranges for the family, interface and protocol of `packet`. The work is
  // subtracted from `budget`, and the result is incomplete if that is negative afterwards.
  static std::vector<ClosedRange> sweep(SamplePacket packet, Bans bans, int64_t& budget,
                                        const Judge& judge);

  // Returns what `evaluate` does, unless that is known. `rule` identifies the rule. The methods
  // below are for `evaluate`.
  const Effect& run(const void* rule, const std::function<Effect()>& evaluate);
  // Records that the current condition compares an axis with this range.
  void cut(Axis axis, Number first, Number last);
  // The same for the leading bytes of an axis. Returns false unless `mask` is a prefix.
  bool cut(Axis axis, ByteView first, ByteView last, ByteView mask);
  // Records that the current condition holds only for the sources that cut() was given, if any.
  void name_clients();
  // Records that cut() was given the bounds of ranges as single addresses.
  void note_subnets() { cut_subnet_ = true; }
  // Ends a condition. Returns kYes or kNo.
  Match require(Match match);
  // Returns whether no packet of the sweep can match the current rule.
  bool is_ruled_out() const { return veto_ && veto_->depth() == 0; }
  const Marks& marks() const { return marks_; }
  // Does nothing if a condition of the rule has failed.
  void set_marks(Marks marks);
  // Records that some rules could not be read.
  void fail() { budget_ = kUnreadable; }
  static constexpr int64_t kUnreadable = INT64_MIN / 2;

 private:
  struct Closed {
    Region region;
    size_t cause = 0;

    friend bool operator==(const Closed&, const Closed&) = default;
  };
  struct Outcome {
    Region region;
    Marks before;
    Marks after;
    Effect effect;
  };

  Probe(SamplePacket packet, Bans bans, int64_t& budget, const Judge& judge);
  std::vector<Closed> sweep_axis(size_t axis);
  size_t width(size_t axis) const;

  SamplePacket packet_;
  const Bans bans_;
  int64_t& budget_;
  const Judge& judge_;
  std::unordered_map<const void*, Outcome> outcomes_;
  Point at_{};
  Region same_fate_;
  Marks marks_;
  // These describe the current rule.
  Region condition_;
  Region conditions_;
  std::optional<Region> veto_;  // of the failed condition that leaves the most axes free
  bool cut_source_ = false;     // in the current condition
  bool cut_subnet_ = false;
  bool is_ban_ = false;
  bool writes_ = false;
};

// `chains` are those that a packet for a local server meets, in their order.
Result<InputVerdict> sweep_input_chains(const std::vector<BaseChain>& chains,
                                        const std::vector<HostInlet>& inlets,
                                        bool legacy_is_default);

// Ends a condition of any sample packet.
inline Match settled(const SamplePacket& packet, Match match) {
  return packet.probe != nullptr ? packet.probe->require(match) : match;
}

// Passes the effect of one rule on any sample packet to `visit`, and returns its result.
template <typename Evaluate>
bool visit_rule(const SamplePacket& packet, const void* rule, const Evaluate& evaluate,
                const VisitEffect& visit) {
  if (packet.probe == nullptr) return visit(evaluate());
  return visit(packet.probe->run(rule, std::cref(evaluate)));
}

// These interpret the extensions of iptables for a probe. The first returns nothing for those that
// match_extension() decides.
std::optional<Match> probe_extension(std::string_view name, uint32_t revision, ByteView info,
                                     const SamplePacket& packet);
void probe_target(std::string_view name, uint32_t revision, ByteView info, Probe& probe);

}  // namespace shoal::vxlan::foreign
