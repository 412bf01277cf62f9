// Attach, step by step; see worker.h.
#include "base/runtime/log.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/publish/publish.h"
#include "worker/overlay/operations.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "worker";

// A call that failed so may have happened.
bool may_have_happened(ErrorClass code) {
  return code == ErrorClass::kUnavailable || code == ErrorClass::kDeadlineExceeded ||
         code == ErrorClass::kInternal;
}

// What can be said of ports before one is taken.
Status check_ports(const manager::Network& network, const manager::EndpointSpec& spec) {
  const PublishGround ground{network.spec.name, network.spec.internal, Ip(), true, true};
  const auto requests = plan_ports(spec.ports, ground);
  return requests ? ok_status() : Status(requests.error());
}

}  // namespace

void Worker::attach(AttachRequest request, std::function<void(Result<Attached>)> done) {
  if (stopping_) {
    done(unavailable("shoald is stopping: try again when it runs"));
    return;
  }
  const Status named = take_ifname(request.spec.driver_options, request.ifname);
  if (!named) return done(named.error());
  if (locals_.size() >= kMaxAttachments) {
    done(resource_exhausted("this node has " + std::to_string(kMaxAttachments) +
                            " endpoints, which is as many as it can have"));
    return;
  }
  auto op = std::make_shared<AttachOp>();
  op->request = std::move(request);
  op->done = std::move(done);
  op->over = [] {};
  attaching_.insert(op);
  ++attaches_;
  // Without the interface name: whether that is free is asked when this attach has its turn.
  check_space(op->request, "", [this, op](const Result<NamespaceRef>& space) {
    if (!space) {
      attach_answer(op, space.error());
      return;
    }
    op->request.space = *space;
    serial_.run(space_key(*space), [this, op](std::function<void()> over) {
      op->over = std::move(over);
      attach_begin(op);
    });
  });
}

// Nobody but a gate may be in the host's own namespace.
void Worker::check_space(const AttachRequest& request, const std::string& ifname,
                         std::function<void(const Result<NamespaceRef>&)> next) {
  if (request.gate) return next(NamespaceRef());
  ports_.kernel.check_namespace(request.space, ifname, guarded(std::move(next)));
}

Worker::Local* Worker::find_attached(const NetworkId& network, const NamespaceRef& space) {
  for (auto& [id, local] : locals_) {
    if (local.leaving || local.record.phase != Attachment::Phase::kAttached) continue;
    if (local.record.endpoint.network_id != network) continue;
    if (space_key(local.record.space) == space_key(space)) return &local;
  }
  return nullptr;
}

void Worker::attach_begin(const std::shared_ptr<AttachOp>& op) {
  // A network the catalogue does not know yet has no endpoint here either.
  const Result<manager::Network> network = catalogue_.find_network(op->request.network);
  const Local* same = network ? find_attached(network->id, op->request.space) : nullptr;
  if (same != nullptr) {
    const Attachment& record = same->record;
    // Asked again: the answer is the same.
    const bool again = record.endpoint.spec.name == op->request.spec.name &&
                       record.endpoint.spec.ports == op->request.spec.ports &&
                       record.endpoint.spec.driver_options == op->request.spec.driver_options &&
                       record.endpoint.spec.link_local == op->request.spec.link_local &&
                       (op->request.ifname.empty() || op->request.ifname == record.ifname);
    if (again) {
      attach_answer(op, Attached{record.endpoint, record.ifname, record.mtu});
    } else {
      attach_answer(op, already_exists("this namespace is on network " + record.network_name +
                                       " already, as endpoint " + record.endpoint.spec.name + " (" +
                                       record.ifname + "): detach that first"));
    }
    return;
  }
  if (const Status possible = network ? check_ports(*network, op->request.spec) : ok_status();
      !possible) {
    attach_answer(op, possible.error());
    return;
  }
  check_space(op->request, op->request.ifname, [this, op](const Result<NamespaceRef>& space) {
    if (!space) {
      attach_answer(op, space.error());
    } else {
      attach_intent(op);
    }
  });
}

void Worker::attach_intent(const std::shared_ptr<AttachOp>& op) {
  if (!op->request.endpoint_id.empty()) return attach_assigned(op);
  std::array<uint8_t, 16> random;
  ports_.rng.fill(random);
  op->id = EndpointId::from_random(random);
  Local local;
  local.record.endpoint.id = op->id;
  local.record.endpoint.node_id = config_.self;
  local.record.endpoint.spec = op->request.spec;
  local.record.network_name = op->request.network;
  local.record.space = op->request.space;
  local.record.ifname = op->request.ifname;
  locals_.emplace(op->id, std::move(local));
  save(guarded([this, op](const Status& saved) {
    if (!saved) {
      locals_.erase(op->id);
      attach_answer(op, saved.error().wrap("the attach cannot be written down"));
      return;
    }
    attach_lease(op);
  }));
}

void Worker::attach_lease(const std::shared_ptr<AttachOp>& op) {
  op->taken.reset();
  op->freed = false;
  // Somebody waits: also for the word that no manager can answer.
  ports_.managers.hurry();
  ports_.managers.attach(
      op->id, op->request.network, op->request.spec, op->request.deadline,
      guarded([this, op](Result<Lease> lease) { attach_leased(op, std::move(lease)); }));
}

void Worker::attach_leased(const std::shared_ptr<AttachOp>& op, Result<Lease> lease) {
  if (!lease) {
    const Error error = lease.error();
    if (may_have_happened(error.code)) {
      attach_undo(op, error);
      return;
    }
    if (error.code == ErrorClass::kAlreadyExists) return attach_taken(op, error);
    return attach_refuse(op, error);
  }
  Local& local = locals_.at(op->id);
  if (lease->endpoint.id != op->id) {
    attach_undo(op, internal_error("the manager answered with another endpoint's lease"));
    return;
  }
  // The catalogue may not have known the network yet.
  if (const Status possible = check_ports(lease->network, op->request.spec); !possible) {
    attach_undo(op, possible.error());
    return;
  }
  if (find_attached(lease->network.id, op->request.space) != nullptr) {
    attach_undo(op, already_exists("this namespace is on network " + lease->network.spec.name +
                                   " already"));
    return;
  }
  local.record.endpoint = lease->endpoint;
  std::vector<Ip> ips;
  for (const Prefix& address : lease->endpoint.addresses) ips.push_back(address.ip);
  peers_.drop_taken(lease->network.id, op->id.str(), ips);
  local.record.network_name = lease->network.spec.name;
  local.leased = ports_.clock.now();
  // The answer may be here before the catalogue has a network that was made a moment ago.
  if (!catalogue_.networks().contains(lease->network.id)) {
    Assignments news;
    news.networks.push_back(lease->network);
    catalogue_.apply(news);
    uncached_networks_.insert(lease->network.id);
  }
  attach_plumb(op);
}

void Worker::attach_plumb(const std::shared_ptr<AttachOp>& op) {
  Local& local = locals_.at(op->id);
  local.plumbed = true;
  const Status served = sync_sandbox(local.record.space);
  if (!served) {
    attach_undo(op, served.error().wrap("DNS cannot be set up in the namespace"));
    return;
  }
  // Peers begin to arrive while the kernel is made ready.
  if (gossip_) gossip_->join_network(local.record.endpoint.network_id);
  refresh_kernel([this, op](const PassResult& pass) { attach_plumbed(op, pass); });
}

void Worker::attach_plumbed(const std::shared_ptr<AttachOp>& op, const PassResult& pass) {
  const auto failed = pass.endpoint_errors.find(op->id);
  if (failed != pass.endpoint_errors.end()) {
    attach_undo(op, failed->second);
    return;
  }
  const auto attached = pass.attached.find(op->id);
  if (attached == pass.attached.end()) {
    attach_undo(op, internal_error("the data plane did not make the interface"));
    return;
  }
  Local& local = locals_.at(op->id);
  local.record.ifname = attached->second.ifname;
  local.record.mtu = attached->second.mtu;
  const manager::EndpointSpec& spec = local.record.endpoint.spec;
  if (spec.ports.empty()) return attach_record(op);
  ports_.ways_out.publish(op->id, local.record.space,
                          spec.name + " of network " + local.record.network_name, spec.ports,
                          guarded([this, op](const Result<std::vector<std::string>>& published) {
                            if (!published) return attach_undo(op, published.error());
                            locals_.at(op->id).record.endpoint.ports = *published;
                            attach_record(op);
                          }));
}

void Worker::attach_record(const std::shared_ptr<AttachOp>& op) {
  Local& local = locals_.at(op->id);
  local.record.phase = Attachment::Phase::kAttached;
  if (uncached_networks_.contains(local.record.endpoint.network_id)) cache_now();
  save(guarded([this, op](const Status& saved) {
    if (!saved) {
      attach_undo(op, saved.error().wrap("the attachment cannot be written down"));
      return;
    }
    attach_finish(op);
  }));
}

void Worker::attach_finish(const std::shared_ptr<AttachOp>& op) {
  const Local& local = locals_.at(op->id);
  announce(local);
  if (ports_.on_change) ports_.on_change();
  cache_soon();
  const Attachment& record = local.record;
  log::info(kLog, "attached endpoint={} name={} network={} ifname={}", op->id.str(),
            record.endpoint.spec.name, record.network_name, record.ifname);
  // It was begun with the interface, and is there by now or soon.
  ports_.ways_out.when_led(
      record.space,
      guarded([this, op,
               answer = Attached{record.endpoint, record.ifname, record.mtu}](const Status& led) {
        // The overlay works, and the way out is tried again: `status` says so.
        if (!led) log::warn(kLog, "{} has no way out: {}", op->id.str(), led.error().message);
        services_.when_led(op->request.space, [this, op, answer](const Status& balanced) {
          // The same of services.
          if (!balanced) {
            log::warn(kLog, "{} reaches no services: {}", op->id.str(), balanced.error().message);
          }
          attach_answer(op, answer);
        });
      }));
}

void Worker::attach_undo(const std::shared_ptr<AttachOp>& op, Error error) {
  log::warn(kLog, "attach undone endpoint={} network={}: {}", op->id.str(), op->request.network,
            error.message);
  take_down(op->id, true, [this, op, error] {
    // The lease should be gone when the caller hears of the failure; if no manager answers it is
    // given back later.
    if (!ports_.managers.reachable()) {
      attach_answer(op, error);
      return;
    }
    release_one(op->id, [this, op, error] { attach_answer(op, error); });
  });
}

// There is no lease.
void Worker::attach_refuse(const std::shared_ptr<AttachOp>& op, Error error) {
  locals_.erase(op->id);
  save(guarded([this, op, error = std::move(error)](const Status&) { attach_answer(op, error); }));
}

void Worker::attach_answer(const std::shared_ptr<AttachOp>& op, Result<Attached> answer) {
  attaching_.erase(op);
  if (!answer) ++attach_failures_;
  op->over();
  op->done(std::move(answer));
}

}  // namespace shoal::worker
