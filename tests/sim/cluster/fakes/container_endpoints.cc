#include "tests/sim/cluster/fakes/container_endpoints.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "containers/endpoints/container_attachments.h"
#include "containers/endpoints/container_leases.h"
#include "containers/lifecycle/rules.h"
#include "containers/table/container.h"
#include "model/wire/common_wire.h"

namespace shoal::cluster_sim {
namespace {

constexpr Duration kAttachTime = 20s;
constexpr Duration kReconnectTime = 5s;
constexpr Duration kRenameRetry = 2s;

// The simulator has no local networks. A task's attachment to one has no endpoint ID.
bool is_overlay(const containers::Container& record, const containers::Attachment& attachment) {
  return !worker::is_task_spec(record.spec()) || !attachment.endpoint_id().empty();
}

}  // namespace

FakeEndpoints::FakeEndpoints(containers::Container& record, Containerd& containerd,
                             Process& process, worker::Sandboxes& sandboxes,
                             std::function<void(Done)> save)
    : record_(record),
      containerd_(containerd),
      process_(process),
      sandboxes_(sandboxes),
      save_(std::move(save)) {}

void FakeEndpoints::attach(size_t index, const std::string& network, bool automatic,
                           Duration timeout, const EndpointDone& done) {
  const worker::Attachments all = worker::attachments_of(record_.spec());
  const std::string& reference = all.at(index).network();
  if (!is_overlay(record_, all[index])) return done(common::Endpoint());
  if (automatic && worker::stays_off(record_, reference)) {
    return done(record_.status().leases().at(reference).endpoint());
  }
  control::AttachRequest wire = worker::request_of(record_, all, index, 0);
  wire.mutable_spec()->clear_ports();
  Result<manager::EndpointSpec> spec = manager::wire::from_wire(wire.spec());
  if (!spec) return done(spec.error());
  worker::AttachRequest request{.network = network,
                                .space = containerd_.containers.at(record_.id()).space,
                                .spec = std::move(*spec),
                                .endpoint_id = EndpointId(wire.endpoint_id()),
                                .deadline = process_.world().now() + timeout,
                                .for_task = wire.for_task(),
                                .claim = worker::claim_of(record_, reference, automatic)};
  const auto note = [this, reference, done](const Result<worker::Attached>& attached) {
    if (attached) {
      std::vector<Ip>& addresses = containerd_.containers.at(record_.id()).addresses;
      for (const Prefix& each : attached->endpoint.addresses) {
        if (std::ranges::count(addresses, each.ip) == 0) addresses.push_back(each.ip);
      }
    }
    done(worker::note_attach(record_, reference, attached));
  };
  sandboxes_.attach(worker::Scope::kOverlay, std::move(request), later(note));
}

void FakeEndpoints::attach_from(size_t index, bool automatic, const Done& done) {
  const auto& networks = record_.spec().networks();
  if (index == 0) record_.mutable_status()->clear_endpoints();
  if (std::cmp_equal(index, networks.size())) return done(ok_status());
  attach(index, networks[static_cast<int>(index)].network(), automatic, kAttachTime,
         [=, this](const Result<common::Endpoint>& attached) {
           if (!attached) return done(attached.error());
           *record_.mutable_status()->add_endpoints() = *attached;
           attach_from(index + 1, automatic, done);
         });
}

void FakeEndpoints::each(KeeperCall call, const std::vector<EndpointId>& ids, const Done& done) {
  if (ids.empty()) return done(ok_status());
  const auto progress = std::make_shared<std::pair<size_t, Status>>(ids.size(), ok_status());
  for (const EndpointId& id : ids) {
    (sandboxes_.leases().*call)(id, later([progress, done](const Status& status) {
                                  if (!status) progress->second = status;
                                  if (--progress->first == 0) done(progress->second);
                                }));
  }
}

void FakeEndpoints::detach_all(const Done& done) {
  std::vector<EndpointId> ids;
  for (const common::Endpoint& endpoint : record_.status().endpoints()) {
    ids.emplace_back(endpoint.id());
  }
  record_.mutable_status()->clear_endpoints();
  each(&worker::LeaseKeeper::park, ids, [done](const Status&) { done(ok_status()); });
}

void FakeEndpoints::release_leases(const Done& done) {
  const auto release = [this, done, ids = worker::end_leases(record_)](const Status& saved) {
    saved ? each(&worker::LeaseKeeper::release, ids, done) : done(saved);
  };
  worker::must_save_before_release(record_) ? save_(release) : release(ok_status());
}

void FakeEndpoints::review_from(size_t index, bool waits, const std::function<void(bool)>& done) {
  if (std::cmp_equal(index, record_.spec().networks_size())) return done(waits);
  const std::optional<manager::Endpoint> endpoint = worker::endpoint_to_review(record_, index);
  if (!endpoint) return review_from(index + 1, waits, done);
  const worker::LeaseVerdict verdict = worker::note_report(
      record_, index, sandboxes_.leases().report(*endpoint, !worker::is_task_spec(record_.spec())));
  if (verdict != worker::LeaseVerdict::kReconnect) {
    return review_from(index + 1, waits || verdict != worker::LeaseVerdict::kSettled, done);
  }
  const int at = static_cast<int>(index);
  attach(index, endpoint->network_id.str(), true, kReconnectTime,
         [=, this](const Result<common::Endpoint>& attached) {
           const std::string& reference = record_.spec().networks(at).network();
           if (!attached) worker::note_problem(record_, reference, attached.error());
           if (!worker::has_lost(record_, reference))
             *record_.mutable_status()->mutable_endpoints(at) = *attached;
           review_from(index + 1, waits || !attached, done);
         });
}

void FakeEndpoints::review(const Done& done) {
  review_from(0, false, [this, done, before = record_](bool waits) {
    const auto finish = [done, waits](const Status&) {
      done(waits ? Status(unavailable("a network cannot be reconnected yet")) : ok_status());
    };
    worker::have_same_leases(before, record_) ? finish(ok_status()) : save_(finish);
  });
}

void FakeEndpoints::recover() {
  containers::ContainerStatus& status = *record_.mutable_status();
  const worker::EndpointTable& table = sandboxes_.table();
  status.clear_endpoints();
  for (const containers::Attachment& attachment : record_.spec().networks()) {
    std::optional<common::Endpoint> found;
    if (!is_overlay(record_, attachment)) found.emplace();
    worker::EndpointTable::List meant;
    if (attachment.endpoint_id().empty()) meant = table.named(record_.spec().name());
    if (const auto* const by_id = table.find(EndpointId(attachment.endpoint_id())))
      meant.push_back(by_id);
    for (const worker::SandboxEndpoint* const each : meant) {
      const worker::Attachment& own = each->record;
      const bool on_it = own.network_name == attachment.network() ||
                         own.endpoint.network_id.view() == attachment.network();
      if (each->attached() && on_it) found = manager::wire::to_wire(own.endpoint);
    }
    if (!found && worker::has_lost(record_, attachment.network()))
      found = status.leases().at(attachment.network()).endpoint();
    if (!found) break;
    *status.add_endpoints() = std::move(*found);
  }
  worker::adopt_leases(record_);
}

std::vector<EndpointId> FakeEndpoints::named_endpoints() const {
  std::vector<EndpointId> ids;
  for (const common::Endpoint& each : record_.status().endpoints()) ids.emplace_back(each.id());
  if (!ids.empty()) return ids;
  for (const worker::StoredLease& lease : worker::held_leases(record_)) {
    ids.push_back(lease.endpoint.id);
  }
  return ids;
}

// An endpoint that no longer exists needs no name.
void FakeEndpoints::rename_each(std::vector<EndpointId> ids, const std::string& name,
                                const Done& done) {
  if (ids.empty()) return done(ok_status());
  const EndpointId id = ids.front();
  ids.erase(ids.begin());
  sandboxes_.rename(id, name, later([=, this](const Status& renamed) {
                      if (!renamed && renamed.error().code != ErrorClass::kNotFound)
                        return done(renamed);
                      rename_each(ids, name, done);
                    }));
}

void FakeEndpoints::rename(const std::string& name, const Done& done) {
  if (std::exchange(renames_, true)) return done(conflict("another rename is under way"));
  const auto finish = [this, name, done](const Status& renamed) {
    renames_ = false;
    if (renamed) {
      record_.mutable_spec()->set_name(name);
      record_.mutable_status()->clear_renaming();
      for (common::Endpoint& endpoint : *record_.mutable_status()->mutable_endpoints()) {
        endpoint.mutable_spec()->set_name(name);
      }
    }
    restore_names_later();
    done(renamed);
  };
  const std::vector<EndpointId> ids = named_endpoints();
  if (ids.empty()) return finish(ok_status());
  record_.mutable_status()->set_renaming(true);
  save_([=, this](const Status& saved) { saved ? rename_each(ids, name, finish) : finish(saved); });
}

void FakeEndpoints::restore_names_later() {
  if (!record_.status().renaming()) return;
  if (!rename_timer_) rename_timer_ = process_.make_timer();
  rename_timer_->wake_at(process_.world().now() + kRenameRetry, [this] {
    if (!record_.status().renaming() || std::exchange(renames_, true)) return;
    rename_each(named_endpoints(), record_.spec().name(), [this](const Status& restored) {
      renames_ = false;
      if (worker::lifecycle::is_transient(restored)) return restore_names_later();
      record_.mutable_status()->clear_renaming();
      save_([](const Status&) {});
    });
  });
}

}  // namespace shoal::cluster_sim
