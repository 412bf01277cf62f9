#include "diagnose/observe/trace/name_trace.h"

#include <fcntl.h>
#include <net/if.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>

#include "base/types/number.h"
#include "diagnose/observe/trace/probes.h"
#include "diagnose/observe/trace/trace.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/dns/codec/build.h"
#include "worker/dns/policy/failed_lookups.h"

namespace shoal::diagnose {
namespace {

using LookupClock = std::chrono::steady_clock;
using std::chrono::milliseconds;

// Only the first name is queried at first, so that a cluster name is never sent to an upstream.
constexpr milliseconds kFirstNameTimeout{100};
constexpr milliseconds kResendInterval{400};
constexpr int kSendRounds = 3;
constexpr size_t kMaxProbedUpstreams = 8;
// The resolver refuses this class by itself.
constexpr uint16_t kClassChaos = 3;

// One query, on a connected socket of its own.
class DnsQuestion {
 public:
  DnsQuestion(ZonedIp server, const worker::dns::Question& question)
      : server_(std::move(server)), question_(question) {}

  Status open() {
    fd_ = UniqueFd(socket(server_.ip.is_v4() ? AF_INET : AF_INET6,
                          SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd_.valid() && errno != EAFNOSUPPORT) return vxlan::errno_error(errno, "open a socket");
    uint32_t scope = server_.zone.empty() ? 0 : if_nametoindex(server_.zone.c_str());
    if (scope == 0) scope = leading_number<uint32_t>(server_.zone).value_or(0);
    const int error =
        fd_.valid() ? connect_socket(fd_.get(), {server_.ip, 53}, scope) : EAFNOSUPPORT;
    if (error != 0) reply_ = {DnsReply::Kind::kError, error};
    return ok_status();
  }

  void send_query() {
    if (settled()) return;
    std::array<uint8_t, worker::dns::ReplyWriter::kMinReplyBuffer> packet{};
    const worker::dns::Query query{id_, worker::dns::flag::kRd, true, question_};
    const size_t size = worker::dns::build_upstream_query(packet, query, id_, false);
    if (send(fd_.get(), packet.data(), size, 0) < 0) note_error(errno);
  }

  void receive() {
    std::array<uint8_t, 4096> buffer{};
    const ssize_t size = recv(fd_.get(), buffer.data(), buffer.size(), 0);
    if (size < 0) return note_error(errno);
    const ByteView packet(buffer.data(), static_cast<size_t>(size));
    worker::dns::Response response;
    const worker::dns::ResponseVerdict verdict =
        worker::dns::parse_upstream_response(packet, response);
    if (verdict == worker::dns::ResponseVerdict::kMalformed || response.id != id_) return;
    reply_ = {DnsReply::Kind::kAnswered, response.rcode};
    for (const worker::dns::Record& record : response.records) {
      const bool is_address =
          record.type == worker::dns::rr::kA || record.type == worker::dns::rr::kAaaa;
      if (record.section != worker::dns::Section::kAnswer || !is_address) continue;
      const Result<Ip> address =
          Ip::from_bytes(packet.subspan(record.rdata_offset, record.end - record.rdata_offset));
      if (address) reply_.addresses.push_back(*address);
    }
  }

  bool settled() const { return reply_.kind != DnsReply::Kind::kSilent; }
  const DnsReply& reply() const { return reply_; }
  pollfd awaited() const { return {settled() ? -1 : fd_.get(), POLLIN, 0}; }

 private:
  void note_error(int error) {
    if (error != EAGAIN && error != ENOBUFS) reply_ = {DnsReply::Kind::kError, error};
  }

  ZonedIp server_;
  worker::dns::Question question_;
  uint16_t id_ = worker::dns::kDiagnosisQueryId;
  UniqueFd fd_;
  DnsReply reply_;
};

// The order of `questions_` is: A and AAAA for each lookup, the resolver's liveness, and then the
// name and the root for each upstream.
class NameLookups {
 public:
  NameLookups(NameEvidence& evidence, size_t servers) : evidence_(evidence), servers_(servers) {
    for (const NameEvidence::Lookup& lookup : evidence.lookups) {
      for (const uint16_t type : {worker::dns::rr::kA, worker::dns::rr::kAaaa}) {
        add(lookup.server, lookup.name, type);
      }
    }
    questions_.emplace_back(embedded_resolver(),
                            worker::dns::Question{{}, worker::dns::rr::kTxt, kClassChaos});
    first_upstream_ = questions_.size();
    for (const NameEvidence::Upstream& upstream : evidence.upstreams) {
      add(upstream.server, evidence.name, worker::dns::rr::kA);
      add(upstream.server, "", worker::dns::rr::kNs);
    }
  }

  Status run(const vxlan::NamespaceFd& space) {
    const size_t inside = evidence_.own_upstreams ? questions_.size() : first_upstream_;
    SHOAL_TRY(vxlan::run_in_namespace(space, [&] { return open(0, inside); }));
    SHOAL_TRY(open(inside, questions_.size()));
    exchange(2 * servers_, kFirstNameTimeout);
    for (int round = 0; round < kSendRounds && !is_decided(); ++round) {
      exchange(questions_.size(), kResendInterval);
    }
    for (size_t i = 0; i < evidence_.lookups.size(); ++i) evidence_.lookups[i].reply = lookup(i);
    size_t at = first_upstream_;
    evidence_.resolver = questions_[at - 1].reply();
    for (NameEvidence::Upstream& upstream : evidence_.upstreams) {
      upstream.name = questions_[at++].reply();
      upstream.root = questions_[at++].reply();
    }
    return ok_status();
  }

 private:
  void add(const ZonedIp& server, const std::string& name, uint16_t type) {
    const worker::dns::Name wire = worker::dns::Name::from_text(name).value_or(worker::dns::Name());
    questions_.emplace_back(server, worker::dns::Question{wire, type, worker::dns::kClassIn});
  }

  Status open(size_t first, size_t end) {
    for (size_t i = first; i < end; ++i) SHOAL_TRY(questions_[i].open());
    return ok_status();
  }

  DnsReply lookup(size_t index) const {
    DnsReply out = questions_[2 * index].reply();
    const std::vector<Ip>& v6 = questions_[2 * index + 1].reply().addresses;
    out.addresses.insert(out.addresses.end(), v6.begin(), v6.end());
    return out;
  }

  // Tells whether the workload would have its final answer by now.
  bool is_decided() const {
    for (size_t first = 0; first < evidence_.lookups.size(); first += servers_) {
      bool answered = false;
      for (size_t i = first; i < first + servers_ && !answered; ++i) {
        answered = questions_[2 * i].reply().is_definite() && questions_[2 * i + 1].settled();
        if (answered && !lookup(i).addresses.empty()) return true;
      }
      if (!answered) return false;
    }
    return true;
  }

  // Sends the first `count` questions, and waits for their replies.
  void exchange(size_t count, milliseconds timeout) {
    const std::span<DnsQuestion> asked(questions_.data(), count);
    for (DnsQuestion& question : asked) question.send_query();
    const LookupClock::time_point until = LookupClock::now() + timeout;
    for (bool last = false;
         !last && !is_decided() && !std::ranges::all_of(asked, &DnsQuestion::settled);) {
      std::vector<pollfd> fds(count);
      std::ranges::transform(asked, fds.begin(), &DnsQuestion::awaited);
      const int64_t left = (until - LookupClock::now()) / milliseconds(1);
      last = left <= 0;
      poll(fds.data(), count, last ? 0 : static_cast<int>(left));
      for (size_t i = 0; i < count; ++i) {
        if (fds[i].revents != 0) asked[i].receive();
      }
    }
  }

  NameEvidence& evidence_;
  const size_t servers_;
  std::vector<DnsQuestion> questions_;
  size_t first_upstream_ = 0;
};

// Returns the first fault that this host's kernel state shows on the way to a DNS server.
std::optional<diagnose::Finding> find_obstacle(const TraceSubject& subject,
                                               Result<vxlan::NamespaceFd> space,
                                               const HostPort& server) {
  agent::TraceSourceRequest request;
  request.set_skip_probes(true);
  agent::TraceFlow& flow = *request.add_destinations();
  flow.set_address(server.ip.str());
  flow.set_port(server.port);
  flow.set_udp(true);
  agent::TraceSourceResponse traced;
  if (!space || !trace_destinations(subject, std::move(*space), request, traced)) return {};
  for (const diagnose::Hop& hop : traced.destinations(0).hops()) {
    if (hop.result() == diagnose::Hop::FAILED) return hop.finding();
  }
  return {};
}

void add_obstacles(const TraceSubject& subject, const vxlan::NamespaceFd& space,
                   uint16_t resolver_port, NameEvidence& evidence) {
  const auto inside = [&] {
    return vxlan::NamespaceFd::adopt(UniqueFd(fcntl(space.get(), F_DUPFD_CLOEXEC, 0)),
                                     subject.name);
  };
  const auto is_silent = [](const DnsReply& reply) {
    return reply.kind != DnsReply::Kind::kAnswered;
  };
  if (evidence.uses_resolver && is_silent(evidence.resolver)) {
    if (resolver_port == 0) return;
    evidence.obstacle = find_obstacle(subject, inside(), {embedded_resolver(), resolver_port});
  } else if (!evidence.upstreams.empty() && is_silent(evidence.upstreams[0].root)) {
    const HostPort server{evidence.upstreams[0].server.ip, 53};
    const TraceSubject host{.name = "shoald", .hostname = subject.hostname};
    evidence.obstacle = evidence.own_upstreams
                            ? find_obstacle(subject, inside(), server)
                            : find_obstacle(host, vxlan::NamespaceFd::open_own(), server);
  }
}

}  // namespace

Result<agent::NameTrace> trace_name(const TraceSubject& subject, const vxlan::NamespaceFd& space,
                                    const NameSetup& setup, const std::string& name) {
  if (!worker::dns::Name::from_text(name)) {
    return invalid_argument("invalid DNS name " + quote_input(name) +
                            ": expected labels of 1 to 63 characters");
  }
  if (std::vector<Ip> known = find_in_hosts(setup.hosts, name); !known.empty()) {
    return resolved_name(name, std::move(known), "/etc/hosts");
  }
  const LookupPlan plan = plan_lookups(setup.resolv_conf, name);
  NameEvidence evidence{.name = name, .has_resolver = setup.resolver_port != 0};
  for (const std::string& each : plan.names) {
    for (const ZonedIp& server : plan.servers) evidence.lookups.push_back({each, server});
  }
  evidence.uses_resolver = std::ranges::count(plan.servers, embedded_resolver(), &ZonedIp::ip) != 0;
  evidence.shared_resolver = evidence.uses_resolver && setup.shared_resolver;
  evidence.own_upstreams = !evidence.uses_resolver || !setup.own_upstreams.empty();
  evidence.forwards =
      !subject.confined && (evidence.own_upstreams ||
                            !std::ranges::all_of(subject.endpoints, &TracedEndpoint::internal));
  const std::vector<ZonedIp>& upstreams = !evidence.uses_resolver  ? plan.servers
                                          : evidence.own_upstreams ? setup.own_upstreams
                                                                   : setup.host_upstreams;
  // The names that a workload on internal networks asks for must not leave the host.
  for (const ZonedIp& server : upstreams) {
    if (!evidence.forwards || evidence.upstreams.size() == kMaxProbedUpstreams) break;
    evidence.upstreams.push_back({server});
  }
  SHOAL_TRY(NameLookups(evidence, plan.servers.size()).run(space));
  agent::NameTrace out = judge_name(subject, evidence);
  if (out.outcome() != agent::NameTrace::FAILED &&
      out.outcome() != agent::NameTrace::UPSTREAM_DEAD) {
    return out;
  }
  add_obstacles(subject, space, setup.resolver_port, evidence);
  return judge_name(subject, evidence);
}

}  // namespace shoal::diagnose
