// ContainerDriver stands for worker::LifecycleDriver. It runs the production lifecycle core of one
// container, and carries out the core's steps on a simulated host.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/types/lifetime.h"
#include "containers/lifecycle/core.h"
#include "tests/sim/cluster/fakes/container_endpoints.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::cluster_sim {

inline constexpr Duration kContainerdLatency = 2ms;  // for a call that starts no program
inline constexpr Duration kFileLatency = 1ms;

class ContainerDriver {
 public:
  using Done = std::function<void(Status)>;
  struct Host {
    Containerd& containerd;
    Device& disk;
    Process& process;
    worker::Sandboxes& sandboxes;
    std::function<void(const containers::Container&, bool gone)> report;
    std::function<void(const containers::Container&)> saving;
  };

  ContainerDriver(const Host& host, containers::Container record);

  const containers::Container& record() const { return record_; }
  // A start calls `may_run` as the last thing before the program runs.
  void request(worker::lifecycle::Request::Command command, Done done,
               std::function<Status()> may_run = nullptr);
  void adopt(const worker::lifecycle::Adopt& command);
  // It calls `may_rename` when it has the container's turn.
  void rename(const std::string& name, Done done, std::function<Status()> may_rename);
  void review_networks() { feed(worker::lifecycle::ReviewNetworks{}); }
  // If the process has ended, the core learns of it as soon as containerd can say so.
  void check_exit();

 private:
  struct Client {
    Done done;
    std::function<Status()> may_run;
    std::string new_name{};  // of a rename
  };

  void feed(worker::lifecycle::Input input);
  void collect();
  void carry_out(const worker::lifecycle::Step& step);
  void carry_out(const worker::lifecycle::Publish& change);
  void carry_out(const worker::lifecycle::Watch& watch);
  void carry_out(const worker::lifecycle::Probe& probe);
  void carry_out(const worker::lifecycle::Reply& reply);

  void finish_step(Status status);
  // These two end the step with the result of a call. The second also runs runc.
  void call(Duration latency, Duration timeout, std::function<Status(Container&)> operation);
  void work(Duration latency, Duration timeout, std::function<Status(Container&)> operation);
  void create();
  Status store();
  void save(const Done& done);
  void carry_out_rename(const Client& client);

  const Host& host_;
  World& world_;
  containers::Container record_;
  worker::lifecycle::Core core_;
  FakeEndpoints endpoints_;
  std::map<worker::lifecycle::ClientId, Client> clients_;
  worker::lifecycle::ClientId last_client_ = worker::lifecycle::kNoClient;
  std::optional<uint64_t> watched_run_;
  std::unique_ptr<Timer> timer_;
  std::unique_ptr<Timer> watch_timer_;
  Lifetime lifetime_;
};

}  // namespace shoal::cluster_sim
