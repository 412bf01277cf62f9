#include "worker/dataplane/process/resolver_part.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>
#include <csignal>
#include <functional>

#include "worker/dns/server/counter_math.h"

namespace shoal::worker::dataplane {
namespace {

// An owner that this process may not inspect counts as present.
bool is_gone(const NamespaceOwner& owner) {
  if (owner.path.empty()) return owner.pid > 0 && kill(owner.pid, 0) != 0 && errno == ESRCH;
  struct stat found{};
  if (stat(owner.path.c_str(), &found) != 0) return errno == ENOENT;
  return owner.inode != 0 && found.st_ino != owner.inode;
}

}  // namespace

ResolverPart::ResolverPart(SendEvent send_event) {
  strand_.start("shoal-dns", Strand::Turn::kFirst);
  strand_.call([&] {
    const auto want = [send = std::move(send_event)](const std::string& key, int family, int type) {
      send({encode(UpstreamSockets{key, family == AF_INET6, type == SOCK_STREAM})});
    };
    server_.emplace(strand_, clock_, rng_, want);
  });
}

ResolverPart::~ResolverPart() {
  strand_.call([this] { server_.reset(); });
  strand_.stop();
}

Result<Payload> ResolverPart::handle(Payload request) {
  ResolverRequest decoded = SHOAL_TRY(decode<ResolverRequest>(request.bytes));
  return strand_.call([&] {
    return std::visit(
        [&](auto& each) { return this->answer(std::move(each), std::move(request.fds)); }, decoded);
  });
}

bool ResolverPart::idle() {
  return strand_.call([this] { return served_.empty(); });
}

void ResolverPart::tick() {
  if (!has_daemon_) strand_.call([this] { stop_orphans(); });
}

void ResolverPart::expire() {
  strand_.call([this] { clear(); });
}

Result<Payload> ResolverPart::answer(ChangeResolver change, Fds fds) {
  if (fds.size() != 2 * change.started.size()) {
    return resource_exhausted("the data plane process did not receive the sockets of a resolver");
  }
  if (change.clear) clear();
  if (const auto& upstreams = change.upstreams) {
    server_->set_upstreams(
        std::vector<dns::UpstreamAddress>(upstreams->servers.begin(), upstreams->servers.end()));
    if (!upstreams->resolv_conf.empty()) server_->follow_resolv_conf(upstreams->resolv_conf);
  }
  for (dns::NameChange& name : change.names) server_->names().apply(std::move(name));
  for (const std::string& key : change.stopped) stop(key);
  for (size_t i = 0; i < change.started.size(); ++i) {
    SHOAL_TRY(
        start(std::move(change.started[i]), std::move(fds[2 * i]), std::move(fds[2 * i + 1])));
  }
  for (ResolverSandbox& sandbox : change.changed) {
    const dns::View& view = sandbox.view;
    SHOAL_TRY(server_->update(sandbox.key, view.networks, view.may_forward));
    SHOAL_TRY(server_->configure(sandbox.key, view.settings));
    served_.at(sandbox.key).sandbox.view = view;
  }
  return Payload();
}

Result<Payload> ResolverPart::answer(const UpstreamSockets& sockets, Fds fds) {
  std::vector<dns::Fd> added;
  added.reserve(fds.size());
  for (UniqueFd& fd : fds) added.emplace_back(fd.release());
  server_->add_sockets(sockets.key, sockets.ipv6 ? AF_INET6 : AF_INET,
                       sockets.tcp ? SOCK_STREAM : SOCK_DGRAM, std::move(added));
  return Payload();
}

Result<Payload> ResolverPart::answer(const ListSandboxes& list, const Fds& /*fds*/) {
  std::vector<ResolverSandbox> page;
  Payload reply;
  for (auto at = served_.upper_bound(list.after);
       at != served_.end() && page.size() < kMaxSandboxesPerMessage; ++at) {
    page.push_back(at->second.sandbox);
    for (const int socket : {at->second.udp, at->second.tcp}) {
      if (!reply.fds.emplace_back(fcntl(socket, F_DUPFD_CLOEXEC, 0)).valid()) {
        return resource_exhausted("the data plane process has too many open files");
      }
    }
  }
  reply.bytes = encode(page);
  return reply;
}

Result<Payload> ResolverPart::answer(const ListNames& /*list*/, const Fds& /*fds*/) {
  return Payload{encode(server_->names().contents())};
}

Result<Payload> ResolverPart::answer(const TakeCounters& /*take*/, const Fds& /*fds*/) {
  const dns::DnsCounters before = std::exchange(taken_, server_->counters());
  return Payload{encode(dns::combine(taken_, before, std::minus<>()))};
}

Result<Payload> ResolverPart::answer(const ListFailingNames& /*list*/, const Fds& /*fds*/) {
  return Payload{encode(server_->failing_names())};
}

Status ResolverPart::start(ResolverSandbox sandbox, UniqueFd udp, UniqueFd tcp) {
  const std::string key = sandbox.key;
  stop(key);
  const bool owner_visible = !is_gone(sandbox.owner);
  Served served{std::move(sandbox), udp.get(), tcp.get(), owner_visible};
  dns::ResolverSockets sockets{dns::Fd(udp.release()), dns::Fd(tcp.release())};
  const dns::View& view = served.sandbox.view;
  if (const std::optional<Ip>& source = served.sandbox.source) {
    SHOAL_TRY(server_->serve_shared(key, std::move(sockets), view.networks, *source));
  } else {
    SHOAL_TRY(server_->serve(key, std::move(sockets), view.networks, view.may_forward));
  }
  Status configured = server_->configure(key, view.settings);
  served_.emplace(key, std::move(served));
  return configured;
}

void ResolverPart::stop(const std::string& key) {
  server_->stop(key);
  served_.erase(key);
}

void ResolverPart::clear() {
  for (const auto& [key, served] : std::exchange(served_, {})) server_->stop(key);
  server_->names() = dns::NameTable();
}

void ResolverPart::stop_orphans() {
  std::erase_if(served_, [this](const auto& item) {
    const auto& [key, served] = item;
    if (!served.owner_visible || !is_gone(served.sandbox.owner)) return false;
    server_->stop(key);
    return true;
  });
}

}  // namespace shoal::worker::dataplane
