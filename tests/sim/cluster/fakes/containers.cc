#include "tests/sim/cluster/fakes/containers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "containers/endpoints/container_leases.h"
#include "containers/engine/record_store.h"
#include "containers/table/container.h"

namespace shoal::cluster_sim {
namespace {

namespace lifecycle = worker::lifecycle;

// These two are ContainerAdopter's.
constexpr Duration kAdoptAgain = 5s;
constexpr Duration kListTime = 5min;

}  // namespace

FakeContainers::FakeContainers(Containerd& containerd, Device& disk, Process& process,
                               worker::Sandboxes& sandboxes,
                               std::function<void(std::set<Ip>)> report_fixed)
    : host_{containerd,
            disk,
            process,
            sandboxes,
            std::bind_front(&FakeContainers::report, this),
            [this](const containers::Container& record) { report_claims(record, false); }},
      report_fixed_(std::move(report_fixed)),
      timer_(process.make_timer()) {
  containerd.on_exit = [this](const std::string& id) {
    if (drivers_.contains(id)) drivers_.at(id).check_exit();
  };
  if (!containerd.containers.empty()) sandboxes.leases().await_containers();
  sandboxes.leases().watch([this, &process](const EndpointId& id) {
    process.post([this, id] { review_owner_of(id); });
  });
}

void FakeContainers::keep_adopting() {
  when_adopted([this](const Status& adopted) {
    if (adopted) return;
    timer_->wake_at(host_.process.world().now() + kAdoptAgain, [this] { keep_adopting(); });
  });
}

void FakeContainers::when_adopted(const Done& done) {
  if (adopted_) return host_.process.post([done] { done(ok_status()); });
  host_.containerd.call(host_.process, kContainerdLatency, kListTime, ok_status,
                        [this, done](const Status& listed) {
                          if (listed && !std::exchange(adopted_, true)) adopt();
                          done(listed);
                        });
}

const containers::Container* FakeContainers::find(const std::string& id) const {
  const auto found = drivers_.find(id);
  return found == drivers_.end() ? nullptr : &found->second.record();
}

void FakeContainers::adopt() {
  std::vector<containers::Container> records;
  std::vector<worker::StoredLease> held;
  for (const auto& [id, container] : host_.containerd.containers) {
    containers::Container& record = records.emplace_back(container.record.container);
    worker::adopt_leases(record);
    std::ranges::move(worker::held_leases(record), std::back_inserter(held));
    report_claims(record, false);
  }
  host_.sandboxes.leases().restore(held);
  for (const containers::Container& record : records) {
    ContainerDriver& driver = drivers_.try_emplace(record.id(), host_, record).first->second;
    driver.adopt({worker::lifecycle_state_of(record.status()),
                  host_.containerd.find(record.id())->process, host_.containerd.booted_at,
                  worker::has_leases(record)});
  }
}

void FakeContainers::with_containers(const Done& failed, const Job& work) {
  if (adopted_) return work();
  when_adopted([failed, work](const Status& adopted) { adopted ? work() : failed(adopted); });
}

std::vector<worker::ContainerNews> FakeContainers::follow(
    worker::ContainerTable::Listener listener) {
  std::vector<worker::ContainerNews> all;
  all.reserve(drivers_.size());
  for (const auto& [id, each] : drivers_) all.push_back({each.record(), false, reports_});
  listener_ = std::move(listener);
  return all;
}

Status FakeContainers::check_name_is_free(const std::string& name) const {
  const auto has_it = [&](const auto& each) { return each.second.record().spec().name() == name; };
  if (std::ranges::none_of(drivers_, has_it)) return ok_status();
  return already_exists("the container name " + name + " is already in use");
}

void FakeContainers::create(const std::string& id, containers::ContainerSpec spec,
                            const Done& done) {
  containers::Container record;
  record.set_id(id);
  *record.mutable_spec() = std::move(spec);
  record.mutable_status()->set_state(containers::ContainerStatus::CREATED);
  with_containers(done, [this, record = std::move(record), done] {
    if (!worker::is_task_spec(record.spec())) {
      if (Status free = check_name_is_free(record.spec().name()); !free) return done(free);
    }
    drivers_.try_emplace(record.id(), host_, record)
        .first->second.request(lifecycle::Create{}, done);
  });
}

void FakeContainers::request(const std::string& id, const lifecycle::Request::Command& command,
                             const Done& done, const std::function<Status()>& may_run) {
  with_containers(done, [=, this] {
    if (!drivers_.contains(id)) return done(not_found("No such container: " + id));
    drivers_.at(id).request(command, done, may_run);
  });
}

void FakeContainers::rename(const std::string& id, const std::string& name, const Done& done) {
  with_containers(done, [=, this] {
    if (!drivers_.contains(id)) return done(not_found("No such container: " + id));
    drivers_.at(id).rename(name, done, [this, name] { return check_name_is_free(name); });
  });
}

void FakeContainers::remove_tasks(const Done& done) {
  with_containers(done, [this, done] {
    const auto open = std::make_shared<size_t>(1);
    const Done count_down = [open, done](const Status& /*removed*/) {
      if (--*open == 0) done(ok_status());
    };
    for (auto& [id, driver] : drivers_) {
      if (!worker::is_task_spec(driver.record().spec())) continue;
      ++*open;
      driver.request(lifecycle::Remove{.force = true}, count_down);
    }
    count_down(ok_status());
  });
}

void FakeContainers::report(const containers::Container& record, bool gone) {
  if (listener_) listener_({record, gone, ++reports_});
  if (!gone) return;
  report_claims(record, true);
  host_.process.post([this, id = record.id()] { drivers_.erase(id); });
}

void FakeContainers::report_claims(const containers::Container& record, bool gone) {
  if (gone ? fixed_.erase(record.id()) : fixed_.put(record)) report_fixed_(fixed_.all());
}

void FakeContainers::review_owner_of(const EndpointId& endpoint) {
  for (auto& [id, driver] : drivers_) {
    if (worker::refers_to(driver.record(), endpoint)) driver.review_networks();
  }
}

}  // namespace shoal::cluster_sim
