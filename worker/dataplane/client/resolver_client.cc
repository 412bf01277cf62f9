#include "worker/dataplane/client/resolver_client.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/socket_address.h"
#include "worker/dns/names/client_zone.h"
#include "worker/dns/server/counter_math.h"
#include "worker/dns/server/socket_stock.h"

namespace shoal::worker::dataplane {
namespace {

// The process follows resolv.conf by itself. This is for a file that only root may read.
constexpr Duration kResolvConfInterval = std::chrono::seconds(1);
// The process is sent everything again this long after it has refused a change.
constexpr Duration kRetryInterval = std::chrono::seconds(1);
// The strand also runs raft and gossip, so it does not wait long for a process that hangs.
constexpr std::chrono::milliseconds kCountersTimeout{500};

Payload resolver_request(const ResolverRequest& request, std::vector<UniqueFd> fds = {}) {
  return {encode(request), std::move(fds)};
}

Error not_served(const std::string& key) {
  return not_found("sandbox " + key + " has no DNS resolver");
}

// Whether `view` has only some of the networks of `adopted`.
bool is_partial(const dns::View& view, const dns::View& adopted) {
  return view.networks.size() < adopted.networks.size() &&
         std::ranges::all_of(
             view.networks,
             [&](const NetworkId& network) {
               return std::ranges::count(adopted.networks, network) != 0;
             });
}

}  // namespace

struct ResolverClient::Counters {
  std::mutex mutex;  // guards the other members
  std::condition_variable answered;
  dns::DnsCounters total;
  size_t unanswered = 0;
};

template <typename Work>
auto ResolverClient::on_strand(Work work) {
  return [&strand = strand_, owner = lifetime_.watch(), work](auto... values) {
    strand.post([owner, work, ... values = std::move(values)] {
      if (!owner.ended()) work(values...);
    });
  };
}

ResolverClient::ResolverClient(Supervisor& supervisor, Strand& strand, const Clock& clock)
    : strand_(strand),
      clock_(clock),
      counters_(std::make_shared<Counters>()),
      former_timer_(strand.make_timer()),
      follow_timer_(strand.make_timer()),
      retry_timer_(strand.make_timer()) {
  const auto supply = on_strand([this](const UpstreamSockets& wanted) { supply_sockets(wanted); });
  const auto on_event = [supply](const Payload& event) {
    if (const auto wanted = decode<UpstreamSockets>(event.bytes)) supply(*wanted);
  };
  part_ = supervisor.connect(PartId::kResolver, {on_strand([this] { flush(); }), on_event});
  names_.observe([this](dns::NameChange change) { on_name(std::move(change)); });
  if (part_->sync() != Sync::kAdopted) return;
  if (const Status adopted = adopt(); !adopted) {
    log::warn("dns", "cannot adopt the running resolver error={}", adopted.error().message);
    sandboxes_.clear();
    send({.clear = true}, {});
  }
}

ResolverClient::~ResolverClient() = default;

Status ResolverClient::adopt() {
  std::string after;
  for (size_t known = SIZE_MAX; std::exchange(known, sandboxes_.size()) != sandboxes_.size();) {
    SHOAL_TRY(adopt_sandboxes(after));
  }
  if (sandboxes_.empty()) return ok_status();
  const Payload names = SHOAL_TRY(part_->call(resolver_request(ListNames())));
  inherited_ = dns::InheritedNames(SHOAL_TRY(decode<std::vector<dns::NameChange>>(names.bytes)));
  fed_ = true;
  log::info("dns", "adopted the running resolver namespaces={}", sandboxes_.size());
  return ok_status();
}

Status ResolverClient::adopt_sandboxes(std::string& after) {
  Payload reply = SHOAL_TRY(part_->call(resolver_request(ListSandboxes{after})));
  const auto page = SHOAL_TRY(decode<std::vector<ResolverSandbox>>(reply.bytes));
  if (reply.fds.size() != 2 * page.size()) return data_loss("some of its sockets did not arrive");
  for (size_t i = 0; i < page.size(); ++i) {
    dns::ResolverSockets sockets{dns::Fd(reply.fds[2 * i].release()),
                                 dns::Fd(reply.fds[2 * i + 1].release())};
    SocketAddress bound{.size = sizeof(sockaddr_in6)};
    if (getsockname(sockets.udp.get(), bound.get(), &bound.size) != 0) {
      return data_loss("it returned a descriptor that is not a socket");
    }
    sockets.port = bound.host_port().port;
    after = page[i].key;
    sandboxes_.emplace(after, Sandbox{page[i], std::move(sockets), true, false, page[i].view});
  }
  return ok_status();
}

Result<uint16_t> ResolverClient::serve(ResolverSandbox sandbox, int netns_fd) {
  const std::string key = sandbox.key;
  if (const auto known = sandboxes_.find(key); known != sandboxes_.end()) {
    Sandbox& adopted = known->second;
    if (adopted.claimed) return already_exists("sandbox " + key + " already has a DNS resolver");
    // Root opens further sockets beside this one, so the process's word is not enough.
    if (adopted.spec.source == sandbox.source && dns::is_in(adopted.sockets.udp.get(), netns_fd)) {
      adopted.spec = std::move(sandbox);
      adopted.claimed = true;
      dirty_.insert(key);
      flush_soon();
      return adopted.sockets.port;
    }
    stop(key);
  }
  dns::ResolverSockets sockets =
      SHOAL_TRY(dns::open_resolver_sockets(netns_fd, sandbox.source.has_value()));
  const uint16_t port = sockets.port;
  sandboxes_.emplace(key, Sandbox{std::move(sandbox), std::move(sockets)});
  dirty_.insert(key);
  flush_soon();
  return port;
}

Status ResolverClient::update(const std::string& key, std::vector<NetworkId> networks,
                              bool may_forward) {
  const auto sandbox = sandboxes_.find(key);
  if (sandbox == sandboxes_.end()) return not_served(key);
  sandbox->second.spec.view.networks = std::move(networks);
  sandbox->second.spec.view.may_forward = may_forward;
  dirty_.insert(key);
  flush_soon();
  return ok_status();
}

Status ResolverClient::configure(const std::string& key, dns::SpaceSettings settings) {
  const auto sandbox = sandboxes_.find(key);
  if (sandbox == sandboxes_.end()) return not_served(key);
  sandbox->second.spec.view.settings = std::move(settings);
  dirty_.insert(key);
  flush_soon();
  return ok_status();
}

void ResolverClient::stop(const std::string& key) {
  const auto sandbox = sandboxes_.find(key);
  if (sandbox == sandboxes_.end()) return;
  if (sandbox->second.sent) pending_.stopped.push_back(key);
  dirty_.erase(key);
  sandboxes_.erase(sandbox);
  flush_soon();
}

std::string ResolverClient::client_records(const NetworkId& network) {
  const auto [cached, is_new] = client_records_.try_emplace(network);
  if (!is_new) return cached->second;
  dns::NameTable merged;
  for (dns::NameChange& change : inherited_.contents()) merged.apply(std::move(change));
  const bool has_adopted = !merged.network_key(network).empty();
  if (has_adopted) {
    for (dns::NameChange& change : names_.contents()) merged.apply(std::move(change));
  }
  return cached->second = dns::client_records(has_adopted ? merged : names_, network);
}

void ResolverClient::on_name(dns::NameChange change) {
  client_records_.clear();
  std::vector<dns::NameChange> removals;
  inherited_.follow(change, removals);
  if (frozen_) return;
  former_.follow(change, clock_.now());
  if (fed_) {
    std::ranges::move(removals, std::back_inserter(pending_.names));
    pending_.names.push_back(std::move(change));
    flush_soon();
  }
  apply_former_names();
}

void ResolverClient::keep_former_names(std::string path) {
  if (const Result<std::string> text = read_file(path)) former_.restore(*text);
  former_path_ = std::move(path);
  apply_former_names();
}

// It runs inside a change of `names_`. That is safe, because reservations are kept apart.
void ResolverClient::apply_former_names() {
  if (frozen_) return;
  const std::vector<dns::ReservedNames> effects = former_.take_effects();
  for (const dns::ReservedNames& each : effects) {
    names_.reserve(each.project, each.holder, each.names);
  }
  if (!effects.empty() && former_.next_deadline() != Instant::max()) {
    former_timer_->wake_at(former_.next_deadline(), [this] {
      former_.tick(clock_.now());
      apply_former_names();
    });
  }
  if (!former_.take_changed() || former_path_.empty()) return;
  if (!former_writer_) former_writer_.emplace("shoal-names");
  former_writer_->post([path = former_path_, text = former_.stored()] {
    if (const Status saved = write_file_atomic(path, text); !saved) {
      log::warn("dns", "cannot save the names of projects error={}", saved.error().message);
    }
  });
}

void ResolverClient::set_upstreams(std::vector<ZonedIp> servers) {
  follower_.reset();
  pending_.upstreams = upstreams_ = {std::move(servers), ""};
  flush_soon();
}

void ResolverClient::follow_resolv_conf(std::string path) {
  follower_.emplace(path);
  upstreams_.resolv_conf = std::move(path);
  poll_resolv_conf();
}

void ResolverClient::poll_resolv_conf() {
  if (!follower_) return;
  if (const auto found = follower_->poll(clock_.now())) {
    log::info("dns", "loaded upstream DNS servers from resolv.conf servers={}", found->size());
    upstreams_.servers.clear();
    for (const auto& each : *found) upstreams_.servers.emplace_back(each.socket.ip, each.zone);
    pending_.upstreams = upstreams_;
    flush_soon();
  }
  if (sandboxes_.empty()) return;
  follow_timer_->wake_at(clock_.now() + kResolvConfInterval, [this] { poll_resolv_conf(); });
}

// The process may ask only in a namespace that has upstreams of its own.
void ResolverClient::supply_sockets(const UpstreamSockets& wanted) {
  const auto found = sandboxes_.find(wanted.key);
  if (found == sandboxes_.end() || !found->second.claimed) return;
  const Sandbox& sandbox = found->second;
  if (!sandbox.spec.source && sandbox.spec.view.settings.servers.empty()) return;
  const int type = wanted.tcp ? SOCK_STREAM : SOCK_DGRAM;
  const dns::Fd netns = dns::namespace_of(sandbox.sockets.udp.get());
  std::vector<UniqueFd> fds;
  for (dns::Fd& socket : dns::open_plain_sockets(netns.get(), wanted.ipv6 ? AF_INET6 : AF_INET,
                                                 type, dns::SocketStock::batch_size(type))) {
    fds.emplace_back(socket.release());
  }
  // If the process is lost, its successor asks again.
  part_->post(resolver_request(wanted, std::move(fds)), [](const Result<Payload>&) {});
}

void ResolverClient::finish_restoring() {
  std::vector<std::string> unclaimed;
  for (auto& [key, sandbox] : sandboxes_) {
    if (!sandbox.claimed) unclaimed.push_back(key);
    if (std::exchange(sandbox.adopted_view, std::nullopt)) dirty_.insert(key);
  }
  for (const std::string& key : unclaimed) stop(key);
  flush_soon();
}

void ResolverClient::drop_inherited_names(const std::set<NodeId>& awaited) {
  client_records_.clear();
  former_.finish_restoring();
  apply_former_names();
  std::ranges::move(inherited_.take_removals(awaited), std::back_inserter(pending_.names));
  flush_soon();
}

void ResolverClient::freeze() {
  flush();
  frozen_ = true;
}

void ResolverClient::when_current(std::function<void()> done) {
  flush();
  if (unanswered_.empty()) return done();
  unanswered_.back().push_back(std::move(done));
}

void ResolverClient::flush_soon() {
  if (std::exchange(flush_posted_, true)) return;
  on_strand([this] {
    flush_posted_ = false;
    flush();
  })();
}

// Makes the next message replace whatever the process has.
void ResolverClient::start_over() {
  poll_resolv_conf();
  pending_ = {.clear = true, .upstreams = upstreams_, .names = inherited_.contents()};
  std::ranges::move(names_.contents(), std::back_inserter(pending_.names));
  for (auto& [key, sandbox] : sandboxes_) {
    sandbox.sent = false;
    dirty_.insert(key);
  }
  fed_ = true;
}

void ResolverClient::flush() {
  if (frozen_) return;
  if (part_->sync() != Sync::kCurrent) fed_ = false;
  if (sandboxes_.empty()) {
    // The process may end now, so it gets nothing more until there is a sandbox again.
    pending_ = {};
    if (!std::exchange(fed_, false)) return;
    take_counters();
    return send({.clear = true}, {});
  }
  if (!fed_) start_over();
  ChangeResolver change = std::exchange(pending_, {});
  std::vector<UniqueFd> fds;
  for (const std::string& key : std::exchange(dirty_, {})) {
    Sandbox& sandbox = sandboxes_.at(key);
    ResolverSandbox spec = sandbox.spec;
    const std::optional<dns::View>& adopted = sandbox.adopted_view;
    if (adopted && is_partial(spec.view, *adopted)) spec.view = *adopted;
    if (std::exchange(sandbox.sent, true)) {
      change.changed.push_back(std::move(spec));
      continue;
    }
    if (change.started.size() == kMaxSandboxesPerMessage) {
      send(std::exchange(change, {}), std::exchange(fds, {}));
    }
    change.started.push_back(std::move(spec));
    for (const dns::Fd* socket : {&sandbox.sockets.udp, &sandbox.sockets.tcp}) {
      UniqueFd copy(fcntl(socket->get(), F_DUPFD_CLOEXEC, 0));
      // The process refuses a message that lacks a socket, and is then sent everything again.
      if (copy.valid()) fds.push_back(std::move(copy));
    }
  }
  const bool empty = !change.upstreams && change.names.empty() && change.stopped.empty() &&
                     change.started.empty() && change.changed.empty();
  if (!empty) send(std::move(change), std::move(fds));
}

void ResolverClient::send(ChangeResolver change, std::vector<UniqueFd> fds) {
  unanswered_.emplace_back();
  const auto replied = on_strand([this](const Status& status) { on_reply(status); });
  part_->post(resolver_request(std::move(change), std::move(fds)),
              [replied](const Result<Payload>& reply) {
                replied(reply ? ok_status() : Status(reply.error()));
              });
}

// The callers need not wait for a new process, which reads no query before it has all names.
void ResolverClient::on_reply(const Status& status) {
  const std::string error = status ? "" : status.error().message;
  if (std::exchange(last_error_, error) != error && !status) {
    log::warn("dns", "cannot update the resolver in the data plane process error={}", error);
  }
  if (!status && status.error().code != ErrorClass::kUnavailable) {
    fed_ = false;
    retry_timer_->wake_at(clock_.now() + kRetryInterval, [this] { flush(); });
  }
  const auto waiting = std::move(unanswered_.front());
  unanswered_.pop_front();
  for (const auto& done : waiting) done();
}

void ResolverClient::take_counters() {
  {
    const std::lock_guard lock(counters_->mutex);
    ++counters_->unanswered;
  }
  part_->post(resolver_request(TakeCounters()), [to = counters_](const Result<Payload>& reply) {
    const auto taken = reply ? decode<dns::DnsCounters>(reply->bytes) : dns::DnsCounters();
    const std::lock_guard lock(to->mutex);
    if (taken) to->total = dns::combine(to->total, *taken, std::plus<>());
    --to->unanswered;
    to->answered.notify_all();
  });
}

void ResolverClient::list_failing_names(std::function<void(Result<dns::FailingNames>)> done) {
  if (!fed_) return done(dns::FailingNames());
  part_->post(resolver_request(ListFailingNames()),
              [done = std::move(done)](const Result<Payload>& reply) {
                if (!reply) return done(reply.error());
                done(decode<dns::FailingNames>(reply->bytes));
              });
}

dns::DnsCounters ResolverClient::counters() {
  std::unique_lock lock(counters_->mutex);
  if (!fed_ || counters_->unanswered != 0) return counters_->total;
  lock.unlock();
  take_counters();
  lock.lock();
  counters_->answered.wait_for(lock, kCountersTimeout,
                               [this] { return counters_->unanswered == 0; });
  return counters_->total;
}

}  // namespace shoal::worker::dataplane
