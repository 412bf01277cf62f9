#include "diagnose/verdict/host/manager_verdict.h"

#include <algorithm>
#include <cctype>

#include "base/codec/unicode.h"
#include "base/types/number.h"
#include "model/security/x509.h"

namespace shoal::diagnose::host_check {
namespace {

constexpr size_t kMaxHostName = 253;
// NTP keeps clocks far closer. A larger difference misorders logs and events.
constexpr Duration kNotableSkew = std::chrono::seconds(5);
// Loss alone rarely takes the large request of this many rounds, and spares the small one.
constexpr int kRoundsForBlackHole = 3;
// An interface with a smaller MTU loses its IPv6 addresses.
constexpr uint32_t kMinimumMtuV6 = 1280;

bool is_manager_address(const std::string& text) {
  const auto usable = [](const Ip& ip) { return !ip.is_unspecified() && !ip.is_multicast(); };
  if (const Result<Ip> ip = Ip::parse(text)) return usable(*ip);
  if (const Result<HostPort> both = HostPort::parse(text, kDefaultClusterPort)) {
    return usable(both->ip) && both->port != 0;
  }
  const size_t colon = text.find(':');
  if (colon != text.npos && parse_number<uint16_t>(text.substr(colon + 1)).value_or(0) == 0) {
    return false;
  }
  const std::string name = text.substr(0, colon);
  const auto allowed = [](unsigned char each) {
    return std::isalnum(each) != 0 || each == '.' || each == '-' || each == '_';
  };
  // The C library would read "10.1" or "2377" as an address.
  return name.find_first_not_of("0123456789.") != std::string::npos && !name.starts_with('-') &&
         name.size() <= kMaxHostName && std::ranges::all_of(name, allowed);
}

std::string span_text(Duration span) {
  const int64_t ms = std::chrono::duration_cast<std::chrono::milliseconds>(span).count();
  return ms < 2000 ? std::to_string(ms) + " ms" : std::to_string((ms + 500) / 1000) + " s";
}

class ManagerJudge {
 public:
  ManagerJudge(const std::string& host, const ManagerFacts& facts, bool member)
      : host_(host), facts_(facts), member_(member), address_(facts.address.str()) {}

  Outcome run() && {
    const bool connected = facts_.cluster.reaction == Reaction::kAccepted;
    if (!connected) {
      judge_failed_connection();
    } else if (facts_.handshake_error) {
      judge_failed_handshake(*facts_.handshake_error);
    } else {
      judge_running_manager();
    }
    return std::move(out_);
  }

 private:
  void judge_failed_connection() {
    const PortFacts& port = facts_.cluster;
    if (port.reaction == Reaction::kLocalFailure) {
      out_ = incomplete(host_, "manager", address_ + ": " + port.detail);
    } else if (port.reaction == Reaction::kReset) {
      unreachable("refused the connection", address_ + " refuses connections from " + host_ + ".",
                  "Check with `shoal status` on that host that shoald runs there as a manager, and "
                  "on this port. If it does, a firewall rejects the port.",
                  observation(port));
    } else if (port.reaction == Reaction::kNoRoute || is_absent()) {
      unreachable("has no route", host_ + " has no route to the manager at " + address_ + ".",
                  "Check the address, that the manager's host is up, and `ip route get " +
                      facts_.address.ip.str() + "`.",
                  is_absent() ? "The next hop does not answer ARP or neighbor discovery."
                              : observation(port));
    } else {
      out_.detail = address_ + (port.reaction == Reaction::kSilence ? " timed out" : " is blocked");
      blocked(port);
      // If nothing passes, a second finding would only repeat the first.
      if (host_answers() && is_blocked(facts_.gossip)) {
        blocked(facts_.gossip);
      }
    }
  }

  void judge_failed_handshake(const Error& error) {
    const std::string evidence = "The TCP connection opened, and then: " + error.message + ".";
    if (error.code != ErrorClass::kDeadlineExceeded) {
      return unreachable(
          "is not a Shoal manager", "The server at " + address_ + " is not a Shoal manager.",
          "Check the address and the port. Docker Swarm also uses 2377/tcp.", evidence);
    }
    if (has_black_hole()) {
      out_.detail = address_ + " stalls in the TLS handshake";
      diagnose::FindingText text = black_hole();
      text.evidence.push_back(evidence);
      return out_.findings.push_back(diagnose::error_finding(Code::kMtuBlackHole, std::move(text)));
    }
    unreachable("does not answer",
                address_ + " accepts connections from " + host_ + ", but does not answer.",
                "Run `shoal status` on that host. If shoald answers there, look for a proxy or a "
                "firewall on the path.",
                evidence);
  }

  void judge_running_manager() {
    if (facts_.other_cluster) {
      return unreachable(
          "is in another cluster",
          "The manager at " + address_ + " is in another cluster than " + host_ + ".",
          "To move this host to that cluster, run `shoal leave`, then join it.",
          "Its certificate names another cluster.");
    }
    out_.detail = address_ + " is a Shoal manager";
    if (facts_.echo.largest != 0) {
      out_.detail += ", path MTU " + std::to_string(facts_.echo.largest);
    }
    judge_gossip();
    for (const PortFacts& port : facts_.udp) judge_udp(port);
    if (has_black_hole()) {
      out_.findings.push_back(diagnose::warning_finding(Code::kMtuBlackHole, black_hole()));
    }
    judge_offset();
    if (facts_.echo.largest == 0) {
      untested_.emplace_back("the path MTU");
      reasons_.emplace_back("The manager's host does not answer ICMP echo requests.");
    }
    if (untested_.empty()) return;
    out_.findings.push_back(diagnose::make_finding(
        Code::kCheckIncomplete,
        {host_ + " could not test " + and_list(untested_) + " toward " + facts_.name + ".",
         std::string(member_ ? "Run" : "After the join, run") + " `shoal doctor` on a manager.",
         reasons_,
         {host_, facts_.name}}));
  }

  void judge_gossip() {
    const PortFacts& port = facts_.gossip;
    if (port.reaction == Reaction::kAccepted) return;
    if (is_blocked(port)) return blocked(port);
    if (port.reaction == Reaction::kReset && gossip_runs()) {
      return blocked(port);
    }
    untested_.push_back(port.name());
    reasons_.push_back(observation(port) + " The manager may use another gossip port.");
  }

  void judge_udp(const PortFacts& port) {
    // Gossip listens on both protocols. The other ports are closed until a network needs them.
    const bool must_listen = port.port == facts_.gossip.port && gossip_runs();
    if (port.reaction == Reaction::kProhibited || !port.local_rule.empty() ||
        (port.reaction == Reaction::kPortUnreachable && must_listen)) {
      return blocked(port);
    }
    untested_.push_back(port.name());
    const std::string reason = "Shoal's UDP ports answer only members, so silence proves nothing.";
    if (std::ranges::count(reasons_, reason) == 0) reasons_.push_back(reason);
  }

  void judge_offset() {
    if (!facts_.offset) {
      untested_.emplace_back("the clock");
      reasons_.emplace_back("The manager's version does not report its clock.");
      return;
    }
    const Duration distance = std::chrono::abs(*facts_.offset);
    const Duration certain = distance - facts_.offset_error;
    if (certain < kNotableSkew) {
      out_.detail += ", clock within " + span_text(distance + facts_.offset_error);
      return;
    }
    const auto make =
        certain > manager::kMaxClockSkew ? diagnose::error_finding : diagnose::warning_finding;
    out_.findings.push_back(
        make(Code::kClockSkew,
             {"The clock of " + host_ + " is " + span_text(distance) +
                  (*facts_.offset > Duration::zero() ? " behind " : " ahead of ") + "that of " +
                  facts_.name + ".",
              "Set the clock that is wrong, for example with `timedatectl set-ntp true`.",
              {"The manager reported its clock; the measurement is accurate to " +
                   span_text(facts_.offset_error) + ".",
               "Certificates tolerate a difference of one hour."},
              {host_, facts_.name}}));
  }

  bool gossip_runs() const {
    return facts_.gossip_port_known || facts_.gossip.reaction == Reaction::kAccepted;
  }
  static bool is_blocked(const PortFacts& port) {
    return port.may_be_blocked() || port.reaction == Reaction::kPortUnreachable;
  }
  bool host_answers() const {
    return facts_.echo.largest != 0 || facts_.gossip.reaction == Reaction::kAccepted ||
           facts_.gossip.reaction == Reaction::kReset;
  }
  // ARP gives up only after three seconds, so a host that is down looks silent until then.
  bool is_absent() const {
    return facts_.cluster.reaction == Reaction::kSilence && facts_.neighbor_unresolved &&
           facts_.cluster.local_rule.empty() && !host_answers();
  }
  bool has_black_hole() const {
    return facts_.echo.small_answers >= kRoundsForBlackHole &&
           facts_.echo.largest < facts_.echo.mtu;
  }

  std::string observation(const PortFacts& port) const {
    const std::string probe = (port.tcp ? "A connection to " : "A datagram to ") +
                              HostPort{facts_.address.ip, port.port}.str();
    if (port.reaction == Reaction::kSilence)
      return probe + (port.tcp ? " timed out." : " was sent.");
    if (port.reaction == Reaction::kReset) return probe + " was refused.";
    return probe + " failed: " + port.detail + ".";
  }

  void unreachable(const std::string& state, std::string summary, std::string remedy,
                   std::string evidence) {
    out_.detail = address_ + " " + state;
    out_.findings.push_back(diagnose::make_finding(
        Code::kManagerUnreachable, {std::move(summary), std::move(remedy), {std::move(evidence)}}));
  }

  void blocked(const PortFacts& port) {
    const std::string from = facts_.source ? facts_.source->str() : host_;
    diagnose::FindingText text{
        port.name() + " is blocked from " + host_ + " to " + facts_.name + ".",
        "Allow " + port.name() + " from " + from + " to " + facts_.address.ip.str() +
            " in every firewall on the path, including the manager's own.",
        {observation(port)},
        {host_, facts_.name}};
    if (!port.local_rule.empty()) {
      text.evidence.push_back("On " + host_ + ", " + port.local_rule + " drops " +
                              (port.drops_replies ? "the replies." : "the packets."));
      text.remedy = port.local_remedy;
    } else if (host_answers() || facts_.cluster.reaction == Reaction::kAccepted) {
      text.evidence.emplace_back("The manager's host answers other packets.");
    } else if (port.reaction == Reaction::kSilence) {
      text.summary.insert(text.summary.size() - 1, ", or that host is down");
      text.evidence.emplace_back("Neither the gossip port nor an ICMP echo request was answered.");
      text.remedy = "Check the address, and that the host is up. " + text.remedy;
    }
    out_.findings.push_back(diagnose::error_finding(Code::kPortBlocked, std::move(text)));
  }

  diagnose::FindingText black_hole() const {
    const std::string largest = std::to_string(facts_.echo.largest);
    std::string remedy = "Repair the MTU of the path.";
    if (facts_.echo.largest >= kMinimumMtuV6) {
      remedy += " Alternatively, run `ip link set INTERFACE mtu " + largest + "` on both hosts.";
    }
    return {"Packets larger than " + largest + " bytes are lost between " + host_ + " and " +
                facts_.name + ".",
            remedy,
            {"ICMP echo requests of " + largest + " bytes were answered, but none of " +
             std::to_string(facts_.echo.mtu) + " bytes, and no ICMP error arrived."},
            {host_, facts_.name}};
  }

  const std::string& host_;
  const ManagerFacts& facts_;
  const bool member_;
  const std::string address_;
  Outcome out_;
  std::vector<std::string> untested_;
  std::vector<std::string> reasons_;
};

}  // namespace

Status check_manager_arguments(const std::vector<std::string>& managers) {
  if (managers.size() > kMaxManagers) {
    return invalid_argument("too many manager addresses (" + std::to_string(managers.size()) +
                            "): give at most " + std::to_string(kMaxManagers));
  }
  for (const std::string& text : managers) {
    if (is_manager_address(text)) continue;
    return invalid_argument("invalid manager address \"" +
                            escape_line(utf8_prefix(text, kMaxHostName)) +
                            "\": expected HOST or HOST:PORT");
  }
  return ok_status();
}

Outcome unresolved_manager(const std::string& host, const std::string& address,
                           const std::string& reason) {
  return {address + " does not resolve",
          {diagnose::make_finding(Code::kManagerUnreachable,
                                  {host + " cannot resolve the manager's name " + address + ".",
                                   "Correct the name, or give the manager's IP address.",
                                   {reason + "."}})}};
}

Outcome judge_manager(const std::string& host, const ManagerFacts& facts, bool member) {
  return ManagerJudge(host, facts, member).run();
}

}  // namespace shoal::diagnose::host_check
