#include "diagnose/verdict/trace/name_verdict.h"

#include <algorithm>
#include <cerrno>
#include <ranges>
#include <system_error>

#include "base/codec/shell_word.h"
#include "base/types/strings.h"
#include "worker/dns/codec/name.h"

namespace shoal::diagnose {
namespace {

using agent::NameTrace;

// These are the limits of musl and of older versions of glibc.
constexpr size_t kMaxNameservers = 3;
constexpr size_t kMaxSearchDomains = 6;
constexpr int kServfail = 2;
constexpr int kRefused = 5;

std::vector<std::vector<std::string>> words_by_line(const std::string& text) {
  std::vector<std::vector<std::string>> out;
  for (const std::string_view line : split(text, '\n')) {
    auto found = std::ranges::to<std::vector<std::string>>(
        split_words(line.substr(0, line.find_first_of("#;"))));
    if (found.size() > 1) out.push_back(std::move(found));
  }
  return out;
}

std::string canonical_name(std::string name) {
  if (name.ends_with('.')) name.pop_back();
  return to_lowercase(name);
}

std::string reply_text(const DnsReply& reply) {
  if (reply.kind == DnsReply::Kind::kSilent) return "does not answer";
  if (reply.kind == DnsReply::Kind::kError) {
    return "is not reachable (" + std::generic_category().message(reply.code) + ")";
  }
  if (reply.code == 0) return reply.addresses.empty() ? "has no address" : "has an address";
  if (reply.is_nxdomain()) return "answers NXDOMAIN";
  if (reply.code == kServfail) return "answers SERVFAIL";
  return reply.code == kRefused ? "answers REFUSED" : "answers RCODE " + std::to_string(reply.code);
}

std::optional<Ip> first_outside_server(const std::vector<ZonedIp>& servers) {
  for (const ZonedIp& server : servers) {
    if (server.ip.is_v4() && !server.ip.is_loopback()) return server.ip;
  }
  return std::nullopt;
}

class NameJudge {
 public:
  NameJudge(const TraceSubject& subject, const NameEvidence& evidence)
      : subject_(subject), evidence_(evidence), name_(quote_input(evidence.name)) {}

  NameTrace run() const {
    DnsReply own;  // the best reply for the name without a search domain
    for (const NameEvidence::Lookup& lookup : evidence_.lookups) {
      if (!lookup.reply.addresses.empty()) {
        return resolved_name(lookup.name, lookup.reply.addresses, lookup.server.str());
      }
      if (lookup.name == evidence_.name && !own.is_definite()) own = lookup.reply;
    }
    const bool resolver_dead = evidence_.resolver.kind != DnsReply::Kind::kAnswered;
    if (evidence_.uses_resolver && resolver_dead && !own.is_definite()) return dead_resolver();
    // Shoal forwards unknown names, but a dead upstream is not why a container's name is unknown.
    if (evidence_.has_resolver && is_cluster_name()) return unknown_in_cluster(own);
    if (own.has_rcode(0)) {
      return unknown(NameTrace::NODATA, "the name " + name_ + " has no A or AAAA record",
                     "check the name and its DNS records");
    }
    if (own.is_nxdomain() || any_upstream(&DnsReply::is_nxdomain)) {
      return unknown(NameTrace::NXDOMAIN, "the name " + name_ + " does not exist",
                     "check the spelling of the name");
    }
    if (evidence_.uses_resolver && !evidence_.forwards) {
      return unknown(NameTrace::NXDOMAIN,
                     subject_.quoted() + " is only on internal networks, where external names " +
                         "such as " + name_ + " are not resolved",
                     "connect it to a network that was created without --internal");
    }
    if (subject_.endpoints.empty() && !subject_.command_prefix.empty()) {
      return unknown(
          NameTrace::NXDOMAIN,
          subject_.quoted() + " cannot resolve " + name_ + ", because it is on no network",
          "connect it to a network with `shoal network connect`");
    }
    if (evidence_.shared_resolver && own.has_rcode(kServfail) &&
        any_upstream(&DnsReply::is_definite)) {
      return unknown(NameTrace::FAILED,
                     "Docker's resolver in " + subject_.quoted() + " cannot resolve " + name_ +
                         ", although the host's DNS server can",
                     "check that dockerd is running, that the container's --dns servers work, and "
                     "that its Docker networks are not all internal");
    }
    return judge_upstreams();
  }

 private:
  bool any_upstream(bool (DnsReply::*test)() const) const {
    return std::ranges::any_of(evidence_.upstreams,
                               [&](const auto& upstream) { return (upstream.name.*test)(); });
  }

  const diagnose::Finding* firewall_obstacle() const {
    const std::optional<diagnose::Finding>& found = evidence_.obstacle;
    return found && found->code() == Code::kFirewallDropsTraffic ? &*found : nullptr;
  }

  bool is_cluster_name() const {
    const std::string name = canonical_name(evidence_.name);
    const auto dots = std::ranges::count(name, '.');
    if (dots == 0 || (dots == 1 && name.starts_with("tasks."))) return true;
    return std::ranges::any_of(subject_.endpoints, [&](const TracedEndpoint& endpoint) {
      return name.ends_with("." + canonical_name(endpoint.network_name));
    });
  }

  diagnose::FindingText text(std::string summary, std::string remedy) const {
    diagnose::FindingText out{std::move(summary), std::move(remedy), {}, {subject_.hostname}};
    for (const NameEvidence::Lookup& lookup : evidence_.lookups) {
      // The resolver is silent only because it waits for its upstreams.
      const bool waits = lookup.server.ip == embedded_resolver() &&
                         lookup.reply.kind == DnsReply::Kind::kSilent &&
                         evidence_.resolver.kind == DnsReply::Kind::kAnswered;
      out.evidence.push_back(lookup.server.str() + " " +
                             (waits ? "has no record of its own" : reply_text(lookup.reply)) +
                             " for " + quote_input(lookup.name));
    }
    if (evidence_.obstacle) {
      out.evidence.push_back(evidence_.obstacle->summary());
      const auto& facts = evidence_.obstacle->evidence();
      out.evidence.insert(out.evidence.end(), facts.begin(), facts.end());
    }
    if (!evidence_.uses_resolver) return out;
    for (const NameEvidence::Upstream& upstream : evidence_.upstreams) {
      if (upstream.name.is_definite()) continue;
      out.evidence.push_back("the upstream server " + upstream.server.str() + " " +
                             reply_text(upstream.name));
    }
    return out;
  }

  static NameTrace failed(NameTrace::Outcome outcome, diagnose::Finding finding) {
    NameTrace out;
    out.set_outcome(outcome);
    *out.mutable_hop() = diagnose::failed_hop("dns", std::move(finding));
    return out;
  }

  NameTrace unknown(NameTrace::Outcome outcome, std::string summary, std::string remedy) const {
    return failed(outcome, diagnose::make_finding(Code::kUnknownName,
                                                  text(std::move(summary), std::move(remedy))));
  }

  NameTrace unknown_in_cluster(const DnsReply& own) const {
    const auto is_default_bridge = [](const TracedEndpoint& endpoint) {
      return endpoint.network_name == "bridge";
    };
    // The default bridge has no names, so it lists the upstreams directly.
    if (!evidence_.uses_resolver && !std::ranges::all_of(subject_.endpoints, is_default_bridge)) {
      return unknown(NameTrace::NXDOMAIN,
                     subject_.quoted() + " cannot resolve " + name_ +
                         ", because its resolv.conf does not use Shoal's resolver",
                     "put `nameserver 127.0.0.11` into its /etc/resolv.conf, and choose upstream "
                     "servers with --dns");
    }
    return unknown(own.has_rcode(0) ? NameTrace::NODATA : NameTrace::NXDOMAIN,
                   "the name " + name_ + " has no address on the networks of " + subject_.quoted(),
                   "check the spelling, and that a running container or service of that name is "
                   "on one of its networks");
  }

  NameTrace dead_resolver() const {
    const std::string summary = subject_.quoted() + " cannot reach Shoal's resolver at 127.0.0.11";
    const DnsReply& reply = evidence_.resolver;
    if (firewall_obstacle() != nullptr ||
        (reply.kind == DnsReply::Kind::kError && reply.code == EPERM)) {
      return failed(
          NameTrace::FAILED,
          diagnose::error_finding(
              Code::kFirewallDropsTraffic,
              text(summary + ", because its own firewall drops the queries",
                   "admit all traffic on the interface lo in that firewall, in both directions")));
    }
    if (!evidence_.has_resolver) {
      return unknown(NameTrace::FAILED, summary + ", because it is on no network that has one",
                     "connect it to a network with `shoal network connect`");
    }
    NameTrace out;
    out.set_outcome(NameTrace::FAILED);
    *out.mutable_hop() = subject_.damaged("dns", summary, "127.0.0.11 " + reply_text(reply));
    return out;
  }

  NameTrace judge_upstreams() const {
    std::vector<std::string> servers;
    bool slow = any_upstream(&DnsReply::is_definite);
    for (const NameEvidence::Upstream& upstream : evidence_.upstreams) {
      servers.push_back(upstream.server.str());
      if (slow || !upstream.root.is_definite()) continue;
      slow = upstream.name.kind == DnsReply::Kind::kSilent;
      if (!upstream.name.has_rcode(kServfail)) continue;
      return unknown(NameTrace::FAILED,
                     "the DNS server " + servers.back() + " works, but cannot resolve " + name_,
                     "check the name servers of that domain, and the server's own upstreams");
    }
    if (slow) {
      NameTrace out;
      out.set_outcome(NameTrace::FAILED);
      *out.mutable_hop() = diagnose::skipped_hop(
          "dns", "no answer for " + name_ + " arrived in time, although the DNS server works");
      return out;
    }
    std::string remedy =
        evidence_.own_upstreams
            ? "repair the server, or give " + subject_.quoted() + " a working one with --dns"
            : "put a working nameserver into /etc/resolv.conf on " + subject_.hostname +
                  ", or into the setting `dns` of its shoald";
    if (const diagnose::Finding* firewall = firewall_obstacle()) remedy = firewall->remedy();
    const std::string summary =
        servers.empty() ? subject_.hostname + " has no upstream DNS server to resolve " + name_
                        : "no upstream DNS server (" + join(servers, ", ") + ") resolves " + name_ +
                              " for " + subject_.quoted() + " on " + subject_.hostname;
    return failed(NameTrace::UPSTREAM_DEAD,
                  diagnose::error_finding(Code::kDnsUpstreamDead, text(summary, remedy)));
  }

  const TraceSubject& subject_;
  const NameEvidence& evidence_;
  const std::string name_;
};

}  // namespace

LookupPlan plan_lookups(const std::string& resolv_conf, const std::string& name) {
  LookupPlan out;
  std::vector<std::string> search;
  long ndots = 1;
  for (const std::vector<std::string>& words : words_by_line(resolv_conf)) {
    if (words[0] == "search" || words[0] == "domain") search.assign(words.begin() + 1, words.end());
    if (words[0] == "nameserver" && out.servers.size() < kMaxNameservers) {
      if (const Result<ZonedIp> server = ZonedIp::parse(words[1])) out.servers.push_back(*server);
    }
    for (const std::string& word : words) {
      constexpr std::string_view kOption = "ndots:";
      if (words[0] != "options" || !word.starts_with(kOption)) continue;
      ndots = std::strtol(word.c_str() + kOption.size(), nullptr, 10);
    }
  }
  if (out.servers.empty()) out.servers.emplace_back(Ip::v4(std::array<uint8_t, 4>{127, 0, 0, 1}));
  for (const std::string& domain : search) {
    std::string longer = name;
    longer.append(".").append(domain);
    if (!worker::dns::Name::from_text(longer) || domain == ".") continue;
    if (out.names.size() < kMaxSearchDomains) out.names.push_back(std::move(longer));
  }
  out.names.insert(std::ranges::count(name, '.') >= ndots ? out.names.begin() : out.names.end(),
                   name);
  return out;
}

std::vector<Ip> find_in_hosts(const std::string& hosts, const std::string& name) {
  const std::string wanted = canonical_name(name);
  std::vector<Ip> out;
  for (const std::vector<std::string>& words : words_by_line(hosts)) {
    const Result<Ip> address = Ip::parse(words[0]);
    const auto matches = [&](const std::string& each) { return canonical_name(each) == wanted; };
    if (address && std::any_of(words.begin() + 1, words.end(), matches)) out.push_back(*address);
  }
  return out;
}

NameTrace resolved_name(const std::string& name, std::vector<Ip> addresses,
                        const std::string& answered_by) {
  constexpr size_t kMaxShown = 4;
  constexpr size_t kMaxReturned = 256;
  std::ranges::sort(addresses);
  addresses.erase(std::unique(addresses.begin(), addresses.end()), addresses.end());
  addresses.resize(std::min(addresses.size(), kMaxReturned));
  NameTrace out;
  std::vector<std::string> shown;
  for (const Ip& address : addresses) {
    out.add_addresses(address.str());
    if (shown.size() < kMaxShown) shown.push_back(address.str());
  }
  const size_t more = addresses.size() - shown.size();
  out.set_answered_by(answered_by);
  *out.mutable_hop() = diagnose::passed_hop(
      "dns", answered_by + " resolves " + quote_input(name) + " to " + join(shown, ", ") +
                 (more == 0 ? "" : " and " + std::to_string(more) + " more"));
  return out;
}

void judge_outdated_servers(const TraceSubject& subject, const std::string& name,
                            const std::vector<ZonedIp>& own_servers,
                            const std::vector<ZonedIp>& host_servers, NameTrace& trace) {
  if (subject.endpoints.size() != 1 || subject.endpoints.front().network_name != "bridge" ||
      name.find('.') == std::string::npos) {
    return;
  }
  const std::optional<Ip> own = first_outside_server(own_servers);
  const std::optional<Ip> hosts = first_outside_server(host_servers);
  if (!own || !hosts || own == hosts || trace.answered_by() == own->str() ||
      trace.answered_by() == "/etc/hosts") {
    return;
  }
  diagnose::FindingText text{
      subject.quoted() + " first asks the DNS server " + own->str() + ", which does not resolve " +
          quote_input(name) + ", but " + subject.hostname + " now uses " + hosts->str(),
      "run `shoal restart " + as_shell_word(subject.name) + "` on " + subject.hostname +
          ", or replace the container if it is a task; on a network that you create, containers "
          "follow the host's servers without a restart",
      {"On the default bridge, a container gets the host's servers only when it starts."},
      {subject.hostname}};
  trace.Clear();
  trace.set_outcome(NameTrace::FAILED);
  *trace.mutable_hop() = diagnose::failed_hop(
      "dns", diagnose::make_finding(Code::kDnsServersOutdated, std::move(text)));
}

NameTrace judge_name(const TraceSubject& subject, const NameEvidence& evidence) {
  NameTrace out = NameJudge(subject, evidence).run();
  for (const auto& upstream : evidence.upstreams) out.add_upstreams(upstream.server.str());
  return out;
}

}  // namespace shoal::diagnose
