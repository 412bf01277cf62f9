// sweep_input_chains() of foreign_probe.h.
#include <algorithm>
#include <map>
#include <set>

#include "vxlan/filter/foreign_probe.h"

namespace shoal::vxlan::foreign {
namespace {

// This much work takes about half a second, and suffices for an interface with hundreds of rules.
constexpr int64_t kSweepBudget = 10'000'000;
// The kernel needs about a second to load this many.
constexpr size_t kMaxClosedRanges = 8192;
// No rule names this interface.
constexpr char kUnknownLink[] = "?";

// Finds what the chains refuse for a plain server, at one interface after the other.
class InputSweep {
 public:
  InputSweep(const std::vector<BaseChain>& chains, Probe::Bans bans, bool legacy_is_default)
      : chains_(chains), bans_(bans), legacy_is_default_(legacy_is_default) {}

  Result<InputVerdict> run(const std::vector<HostInlet>& inlets) {
    verdict_.inlets = inlets;
    const std::vector<ClosedRange>& others = verdict_.closed[""] = closed_on(kUnknownLink);
    size_t count = others.size();
    std::set<std::string> seen;
    for (const HostInlet& inlet : inlets) {
      if (budget_ < 0 || !seen.insert(inlet.link).second) continue;
      std::vector<ClosedRange> closed = closed_on(inlet.link);
      if (closed == others) continue;
      count += closed.size();
      verdict_.closed[inlet.link] = std::move(closed);
    }
    if (budget_ <= Probe::kUnreadable) return unavailable("a chain or a set is unreadable");
    if (budget_ < 0 || count > kMaxClosedRanges) {
      return resource_exhausted("the input rules tell too many addresses and ports apart");
    }
    return std::move(verdict_);
  }

 private:
  std::vector<ClosedRange> closed_on(const std::string& link) {
    budget_ = kSweepBudget;
    std::vector<ClosedRange> out;
    for (const Family family : {Family::kV4, Family::kV6}) {
      std::vector<const BaseChain*> reached;
      for (const BaseChain& chain : chains_) {
        if (chain.about.family == (family == Family::kV4 ? "ip6" : "ip")) continue;
        if (chain.hook != ChainHook::kIngress || std::ranges::contains(chain.devices, link)) {
          reached.push_back(&chain);
        }
      }
      const Probe::Judge judge = [&](const SamplePacket& packet) {
        return find_cause(reached, packet);
      };
      for (const uint8_t protocol : kPublishedProtocols) {
        const SamplePacket syn{.family = family,
                               .in = link,
                               .protocol = protocol,
                               .source_port = 50'000,
                               .tcp_flags = 0x02};
        out.append_range(Probe::sweep(syn, bans_, budget_, judge));
      }
    }
    return out;
  }

  // It goes on after a drop, so that the command opens the port in every chain.
  std::optional<size_t> find_cause(const std::vector<const BaseChain*>& chains,
                                   const SamplePacket& packet) {
    ClosingCause cause;
    for (const BaseChain* chain : chains) {
      Culprit culprit;
      if (chain->fate(packet, &culprit) == Fate::kMayPass) continue;
      const RulePlace rule = culprit.value_or(RulePlace());
      cause.rule += (cause.rule.empty() ? "" : ", and ") + describe_rule(chain->about, rule);
      cause.command += (cause.command.empty() ? "" : " && ") +
                       advise_on_ports(chain->about, rule, packet.protocol, legacy_is_default_);
    }
    if (cause.rule.empty()) return std::nullopt;
    const auto [known, is_new] = indexes_.try_emplace(cause.rule + cause.command, indexes_.size());
    if (is_new) verdict_.causes.push_back(std::move(cause));
    return known->second;
  }

  const std::vector<BaseChain>& chains_;
  const Probe::Bans bans_;
  const bool legacy_is_default_;
  int64_t budget_ = 0;
  InputVerdict verdict_;
  std::map<std::string, size_t> indexes_;  // of the causes
};

}  // namespace

Result<InputVerdict> sweep_input_chains(const std::vector<BaseChain>& chains,
                                        const std::vector<HostInlet>& inlets,
                                        bool legacy_is_default) {
  Result<InputVerdict> out =
      InputSweep(chains, Probe::Bans::kAddresses, legacy_is_default).run(inlets);
  if (out || out.error().code != ErrorClass::kResourceExhausted) return out;
  // A long list of banned subnets must not keep the other rules from applying.
  return InputSweep(chains, Probe::Bans::kSubnets, legacy_is_default).run(inlets);
}

}  // namespace shoal::vxlan::foreign
