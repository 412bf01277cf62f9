#include "worker/dataplane/client/floating_ip_client.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"
#include "vxlan/netlink/floating_ip.h"
#include "worker/dataplane/wire/codec.h"
#include "worker/dataplane/wire/floating_ip.h"

namespace shoal::worker::dataplane {
namespace {

// Gossip, the session, the backends, the routing mesh and a shutdown of the host are polled.
constexpr Duration kFloatingIpReview = std::chrono::milliseconds(250);

HealthWarning in_use_warning(const FloatingIpReport& report) {
  const FloatingIpStatus& status = report.status;
  return {Code::kFloatingIpInUse,
          "the floating IP " + status.address.str() + " of service " + report.services.front() +
              " is not taken, because " +
              (status.user ? "the machine with the MAC address " + status.user->str() + " uses it"
                           : "it is one of this host's own addresses"),
          "set shoal.floating to an unused address of the subnet, outside any DHCP range"};
}

HealthWarning failed_warning(const std::string& what, const std::string& error) {
  return {Code::kFloatingIpFailed, "this node cannot hold " + what + ": " + error,
          "fix the cause, or let another node hold the address; shoald keeps retrying"};
}

}  // namespace

FloatingIpClient::FloatingIpClient(Options options, const Catalogue& catalogue,
                                   const PeerLiveness& liveness, const PeerReach& reach,
                                   Supervisor& supervisor, Strand& strand, const Clock& clock)
    : options_(std::move(options)),
      catalogue_(catalogue),
      liveness_(liveness),
      reach_(reach),
      strand_(strand),
      clock_(clock),
      checks_(options_.self),
      timer_(strand.make_timer()) {
  const auto on_lost = [&strand, work = lifetime_.guard([this] { review(); })] {
    strand.post(work);
  };
  const auto on_event = [this, &strand, owner = lifetime_.watch()](const Payload& event) {
    auto statuses = decode<std::vector<FloatingIpStatus>>(event.bytes);
    if (!statuses) return;
    strand.post([this, owner, statuses = *std::move(statuses)] {
      if (owner.ended()) return;
      statuses_ = statuses;
      update_warnings();
    });
  };
  part_ = supervisor.connect(PartId::kFloatingIp, {on_lost, on_event});
}

FloatingIpClient::~FloatingIpClient() = default;

void FloatingIpClient::review() {
  // Until the node knows the cluster, the process keeps what an earlier daemon has sent.
  if (catalogue_.nodes().empty()) return;
  std::vector<const ServiceView*> services;
  for (const ServiceId& id : catalogue_.floating_services())
    services.push_back(catalogue_.service(id));
  if (services.empty() && wishes_.empty() && synced_) return;
  const FloatingIpObstacles& obstacles =
      checks_.run(services, statuses_, options_.mesh(), liveness_.missing(), reach_, clock_.now());
  FloatingIpNode node = options_.node();
  node.stale_holders = stale_holders_.update(services, statuses_, liveness_);
  wishes_ = floating_ip_wishes(services, node, liveness_.missing(), obstacles);
  const Status sent = send();
  error_ = sent ? "" : sent.error().message;
  if (wishes_.size() > kMaxFloatingIps) {
    error_ = "a cluster can have at most " + std::to_string(kMaxFloatingIps);
    wishes_.erase(std::next(wishes_.begin(), kMaxFloatingIps), wishes_.end());
  }
  update_warnings();
  if (!wishes_.empty()) timer_->wake_at(clock_.now() + kFloatingIpReview, [this] { review(); });
}

// A process without the capability is replaced, which must not block the strand.
void FloatingIpClient::request_net_admin() {
  // Without a thread, the next review tries again.
  if (waiter_ || !try_start_thread([this] { waiter_.emplace("shoal-floating"); })) return;
  const auto on_granted = lifetime_.guard([this] {
    has_net_admin_ = true;
    review();
  });
  waiter_->post([this, on_granted] {
    part_->need_net_admin();
    strand_.post(on_granted);
  });
}

Status FloatingIpClient::send() {
  if (!wishes_.empty() && !has_net_admin_) {
    request_net_admin();
    return ok_status();
  }
  synced_ = true;
  if (const Sync sync = part_->sync(); sync != Sync::kCurrent) {
    sent_.clear();
    must_send_ = sync == Sync::kAdopted;
  }
  SetFloatingIps request{options_.cluster, options_.self, {}, {}};
  Payload payload;
  for (const auto& [address, wish] : wishes_) {
    if (request.addresses.size() == kMaxFloatingIps) break;
    request.addresses.emplace(address, wish.candidacy);
    if (sent_.contains(address)) continue;
    std::array<UniqueFd, 2> sockets = SHOAL_TRY(open_floating_ip_sockets(address));
    request.with_sockets.push_back(address);
    for (UniqueFd& socket : sockets) payload.fds.push_back(std::move(socket));
  }
  if (!std::exchange(must_send_, false) && request.addresses == sent_) return ok_status();
  payload.bytes = encode(request);
  sent_ = std::move(request.addresses);
  // A lost process is reported through on_lost.
  part_->post(std::move(payload));
  return ok_status();
}

std::vector<FloatingIpReport> FloatingIpClient::reports() const {
  std::vector<FloatingIpReport> out;
  for (const auto& [address, wish] : wishes_) {
    const auto known = std::ranges::find(statuses_, address, &FloatingIpStatus::address);
    FloatingIpReport report{known == statuses_.end() ? FloatingIpStatus{address} : *known};
    report.held_here = report.status.holder == options_.self;
    const auto holder = catalogue_.nodes().find(report.status.holder);
    if (holder != catalogue_.nodes().end())
      report.holder_name = holder->second.description.hostname;
    report.services = wish.services;
    out.push_back(std::move(report));
  }
  return out;
}

void FloatingIpClient::update_warnings() {
  std::erase_if(statuses_, [this](const auto& each) { return !wishes_.contains(each.address); });
  std::vector<HealthWarning> warnings;
  if (!error_.empty()) warnings.push_back(failed_warning("all floating IPs", error_));
  for (const FloatingIpReport& report : reports()) {
    const FloatingIpStatus& status = report.status;
    if (status.state == FloatingIpState::kInUse) warnings.push_back(in_use_warning(report));
    if (status.error.empty()) continue;
    warnings.push_back(failed_warning("the floating IP " + status.address.str(), status.error));
  }
  health_.set(std::move(warnings));
}

void stop_floating_ips(Supervisor& supervisor) {
  const std::unique_ptr<PartClient> part = supervisor.connect(PartId::kFloatingIp, {});
  if (part->sync() != Sync::kFresh) (void)part->call({encode(SetFloatingIps())});
  if (const Status removed = remove_floating_ips_here(); !removed) {
    log::warn("floating_ip", "cannot release a floating IP error={}", removed.error().message);
  }
}

Status remove_floating_ips_here() {
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open_here());
  return vxlan::remove_floating_ips(socket);
}

}  // namespace shoal::worker::dataplane
