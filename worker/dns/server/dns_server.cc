#include "worker/dns/server/dns_server.h"

#include <unordered_map>

#include "base/runtime/log.h"
#include "worker/dns/server/forwarding.h"
#include "worker/dns/server/resolv_conf_follower.h"
#include "worker/dns/server/tcp_listener.h"
#include "worker/dns/server/udp_listener.h"

namespace shoal::worker::dns {

class DnsServer::Impl final : public QueryHandler {
 public:
  Impl(Strand& strand, const Clock& clock, Rng& rng, WantSockets want_sockets)
      : strand_(strand),
        clock_(clock),
        rng_(rng),
        want_sockets_(std::move(want_sockets)),
        resolver_(names_, rng),
        host_(std::make_shared<Forwarding>(strand, clock, rng, totals_, nullptr,
                                           [this](const ReplyToClient& reply) { send(reply); })) {}

  ~Impl() override {
    for (auto& [number, sandbox] : sandboxes_) sandbox.close();
  }

  Status serve(const SandboxKey& key, ResolverSockets sockets, std::vector<NetworkId> networks,
               bool may_forward) {
    if (numbers_.contains(key))
      return already_exists("sandbox " + key + " already has a DNS resolver");
    const uint64_t number = next_sandbox_++;
    Sandbox& sandbox = sandboxes_[number];
    sandbox.view = {std::move(networks), may_forward, {}};
    sandbox.udp = std::make_shared<UdpListener>(strand_.context(), std::move(sockets.udp), number,
                                                *this, batch_, listener_counters_);
    sandbox.tcp =
        std::make_shared<TcpListener>(strand_.context(), std::move(sockets.tcp), number,
                                      kMaxTcpConnections, *this, tcp_reply_, listener_counters_);
    sandbox.overrun_before = sandbox.udp->overrun();
    sandbox.udp->start();
    sandbox.tcp->start();
    numbers_[key] = number;
    return ok_status();
  }

  Status serve_shared(const SandboxKey& key, ResolverSockets sockets,
                      std::vector<NetworkId> networks, const Ip& source) {
    SHOAL_TRY(serve(key, std::move(sockets), std::move(networks), true));
    Sandbox& sandbox = *find(key);
    sandbox.own = std::make_shared<Forwarding>(
        strand_, clock_, rng_, totals_, make_stock(key, source),
        [this](const ReplyToClient& reply) { send(reply); }, Forwarding::Upstream::kRuntime);
    sandbox.own->set_upstreams({HostPort{Ip::v4({127, 0, 0, 11}), UpstreamAddress::kDnsPort}});
    return ok_status();
  }

  void add_sockets(const SandboxKey& key, int family, int type, std::vector<Fd> sockets) {
    Sandbox* const sandbox = find(key);
    if (sandbox == nullptr || !sandbox->own) return;
    sandbox->own->add_sockets(family, type, std::move(sockets));
  }

  Status update(const SandboxKey& key, std::vector<NetworkId> networks, bool may_forward) {
    Sandbox* const sandbox = find(key);
    if (sandbox == nullptr) return not_found("sandbox " + key + " has no DNS resolver");
    sandbox->view.networks = std::move(networks);
    sandbox->view.may_forward = may_forward;
    return ok_status();
  }

  Status configure(const SandboxKey& key, SpaceSettings settings) {
    Sandbox* const sandbox = find(key);
    if (sandbox == nullptr) return not_found("sandbox " + key + " has no DNS resolver");
    if (settings.servers.empty()) {
      // A shared resolver has no servers of its own, and keeps forwarding to its runtime.
      if (!sandbox->view.settings.servers.empty()) sandbox->own.reset();
    } else {
      if (!sandbox->own) {
        host_->cancel_sandbox(numbers_.at(key));
        auto sockets = make_stock(key, std::nullopt);
        sandbox->own =
            std::make_shared<Forwarding>(strand_, clock_, rng_, totals_, std::move(sockets),
                                         [this](const ReplyToClient& reply) { send(reply); });
      }
      sandbox->own->set_upstreams(
          std::vector<UpstreamAddress>(settings.servers.begin(), settings.servers.end()));
    }
    sandbox->view.settings = std::move(settings);
    return ok_status();
  }

  void stop(const SandboxKey& key) {
    const auto number = numbers_.find(key);
    if (number == numbers_.end()) return;
    Sandbox& sandbox = sandboxes_.at(number->second);
    listener_counters_.queries_overrun += sandbox.overrun();
    sandbox.close();
    sandboxes_.erase(number->second);
    host_->cancel_sandbox(number->second);
    numbers_.erase(number);
  }

  void set_upstreams(std::vector<UpstreamAddress> upstreams) {
    follower_.reset();
    host_->set_upstreams(std::move(upstreams));
  }

  void follow_resolv_conf(std::string path) {
    follower_.emplace(std::move(path));
    look_at_resolv_conf(clock_.now());
  }

  NameTable& names() { return names_; }

  DnsCounters counters() const {
    DnsCounters out{resolver_.counters(), totals_.counters, listener_counters_};
    for (const auto& [number, sandbox] : sandboxes_) {
      out.listeners.queries_overrun += sandbox.overrun();
    }
    return out;
  }

  FailingNames failing_names() const {
    FailingNames out;
    for (const auto& [key, number] : numbers_) {
      std::vector<std::string> names = sandboxes_.at(number).lookups.failing(clock_.now());
      if (!names.empty()) out[key] = std::move(names);
    }
    return out;
  }

 private:
  struct Sandbox {
    View view;
    FailedLookups lookups;
    std::shared_ptr<UdpListener> udp;
    std::shared_ptr<TcpListener> tcp;
    std::shared_ptr<Forwarding> own;  // with upstreams of its own
    uint64_t overrun_before = 0;      // The socket may have had an earlier server.

    uint64_t overrun() const { return udp->overrun() - overrun_before; }
    void close() {
      own.reset();
      udp->close();
      tcp->close();
    }
  };

  Sandbox* find(const SandboxKey& key) {
    const auto number = numbers_.find(key);
    return number == numbers_.end() ? nullptr : &sandboxes_.at(number->second);
  }

  std::unique_ptr<SocketStock> make_stock(const SandboxKey& key, std::optional<Ip> source) {
    return std::make_unique<SocketStock>(
        [this, key](int family, int type) { want_sockets_(key, family, type); }, source);
  }

  size_t handle_query(const Client& client, ByteView packet, std::span<uint8_t> out) override {
    Sandbox& sandbox = sandboxes_.at(client.sandbox);
    size_t size = 0;
    switch (resolver_.handle(packet, client.transport, sandbox.view, out, query_, size)) {
      case Disposition::kReply:
        sandbox.lookups.note(out.first(size), clock_);
        return size;
      case Disposition::kDrop:
        return 0;
      case Disposition::kForward:
        break;
    }
    if (sandbox.own) {
      sandbox.own->receive(client, query_);
    } else {
      look_at_resolv_conf(clock_.now());
      host_->receive(client, query_);
    }
    return 0;
  }

  void connection_gone(const Client& client) override {
    const auto sandbox = sandboxes_.find(client.sandbox);
    const bool own = sandbox != sandboxes_.end() && sandbox->second.own;
    (own ? sandbox->second.own : host_)->cancel_connection(client.sandbox, client.connection);
  }

  void look_at_resolv_conf(Instant now) {
    if (!follower_) return;
    auto upstreams = follower_->poll(now);
    if (!upstreams) return;
    log::info("dns", "loaded upstream DNS servers from resolv.conf servers={}", upstreams->size());
    host_->set_upstreams(std::move(*upstreams));
  }

  void send(const ReplyToClient& reply) {
    const auto sandbox = sandboxes_.find(reply.client.sandbox);
    if (sandbox == sandboxes_.end()) return;
    sandbox->second.lookups.note(reply.packet, clock_);
    if (reply.client.transport == Transport::kUdp) {
      sandbox->second.udp->send(reply.client, reply.packet);
    } else {
      sandbox->second.tcp->send(reply.client, reply.packet);
    }
  }

  Strand& strand_;
  const Clock& clock_;
  Rng& rng_;
  const WantSockets want_sockets_;
  NameTable names_;
  Resolver resolver_;
  ForwarderTotals totals_;
  std::shared_ptr<Forwarding> host_;
  UdpBatch batch_;
  Bytes tcp_reply_ = Bytes(kMaxMessageSize);
  ListenerCounters listener_counters_;
  std::optional<ResolvConfFollower> follower_;
  std::unordered_map<SandboxKey, uint64_t> numbers_;
  std::unordered_map<uint64_t, Sandbox> sandboxes_;
  uint64_t next_sandbox_ = 1;
  Query query_;  // of the query being handled
};

DnsServer::DnsServer(Strand& strand, const Clock& clock, Rng& rng, WantSockets want_sockets)
    : impl_(std::make_shared<Impl>(strand, clock, rng, std::move(want_sockets))) {}

DnsServer::~DnsServer() = default;

Status DnsServer::serve(const SandboxKey& sandbox, ResolverSockets sockets,
                        std::vector<NetworkId> networks, bool may_forward) {
  return impl_->serve(sandbox, std::move(sockets), std::move(networks), may_forward);
}

Status DnsServer::serve_shared(const SandboxKey& sandbox, ResolverSockets sockets,
                               std::vector<NetworkId> networks, const Ip& source) {
  return impl_->serve_shared(sandbox, std::move(sockets), std::move(networks), source);
}

void DnsServer::add_sockets(const SandboxKey& sandbox, int family, int type,
                            std::vector<Fd> sockets) {
  impl_->add_sockets(sandbox, family, type, std::move(sockets));
}

Status DnsServer::update(const SandboxKey& sandbox, std::vector<NetworkId> networks,
                         bool may_forward) {
  return impl_->update(sandbox, std::move(networks), may_forward);
}

Status DnsServer::configure(const SandboxKey& sandbox, SpaceSettings settings) {
  return impl_->configure(sandbox, std::move(settings));
}

void DnsServer::stop(const SandboxKey& sandbox) { impl_->stop(sandbox); }

NameTable& DnsServer::names() { return impl_->names(); }

void DnsServer::set_upstreams(std::vector<UpstreamAddress> upstreams) {
  impl_->set_upstreams(std::move(upstreams));
}

void DnsServer::follow_resolv_conf(std::string path) { impl_->follow_resolv_conf(std::move(path)); }

DnsCounters DnsServer::counters() const { return impl_->counters(); }

FailingNames DnsServer::failing_names() const { return impl_->failing_names(); }

}  // namespace shoal::worker::dns
