// FakeContainers stands for worker::Containers: all containers of one daemon, whether they belong
// to tasks or to a user. It adopts those of earlier daemons as soon as containerd answers.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "containers/endpoints/fixed_addresses.h"
#include "tests/sim/cluster/fakes/container_driver.h"

namespace shoal::cluster_sim {

class FakeContainers {
 public:
  using Done = std::function<void(Status)>;

  // It must be created before the worker starts, and live until the process has exited.
  // `report_fixed` takes the fixed addresses of all containers.
  FakeContainers(Containerd& containerd, Device& disk, Process& process,
                 worker::Sandboxes& sandboxes, std::function<void(std::set<Ip>)> report_fixed);
  ~FakeContainers() { host_.containerd.on_exit = nullptr; }
  FakeContainers(const FakeContainers&) = delete;
  FakeContainers& operator=(const FakeContainers&) = delete;

  void keep_adopting();
  void when_adopted(const Done& done);
  // Returns all containers, and reports each later change to `listener`.
  std::vector<worker::ContainerNews> follow(worker::ContainerTable::Listener listener);

  // Returns the record in memory, or null.
  const containers::Container* find(const std::string& id) const;

  void create(const std::string& id, containers::ContainerSpec spec, const Done& done);
  // See ContainerDriver::request().
  void request(const std::string& id, const worker::lifecycle::Request::Command& command,
               const Done& done, const std::function<Status()>& may_run = nullptr);
  void rename(const std::string& id, const std::string& name, const Done& done);
  // Kills and removes the containers of all tasks, if containerd answers.
  void remove_tasks(const Done& done);

 private:
  void adopt();
  // Calls `work` after the adoption, or `failed` if containerd does not answer.
  void with_containers(const Done& failed, const Job& work);
  Status check_name_is_free(const std::string& name) const;
  void report(const containers::Container& record, bool gone);
  void report_claims(const containers::Container& record, bool gone);
  void review_owner_of(const EndpointId& endpoint);

  const ContainerDriver::Host host_;
  const std::function<void(std::set<Ip>)> report_fixed_;
  std::unique_ptr<Timer> timer_;
  bool adopted_ = false;
  std::map<std::string, ContainerDriver> drivers_;
  worker::FixedAddresses fixed_;
  worker::ContainerTable::Listener listener_;
  uint64_t reports_ = 0;
};

}  // namespace shoal::cluster_sim
