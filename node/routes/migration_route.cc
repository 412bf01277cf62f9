#include "node/routes/migration_route.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <mutex>
#include <thread>

#include "api/libnetwork/dockerd.h"
#include "base/runtime/program.h"
#include "base/runtime/thread_start.h"
#include "proto/agent_migration.pb.h"

namespace shoal::node {
namespace {

// The steps that run, and those whose result has not been fetched. Any thread may call it.
class MigrationSteps {
 public:
  MigrationSteps(Paths paths, std::string dockerd_socket)
      : paths_(std::move(paths)), dockerd_socket_(std::move(dockerd_socket)) {}

  Result<agent::RunMigrationStepResponse> start(const agent::RunMigrationStepRequest& request,
                                                const std::stop_token& stopping) {
    const std::string dockerd = SHOAL_TRY(find_dockerd());
    ProgramOptions options{.name = "shoal migrate step"};
    std::error_code error;
    const std::vector<std::string> command = {
        std::filesystem::read_symlink("/proc/self/exe", error).parent_path() / "shoal",
        "migrate",
        "step",
        dockerd,
        paths_.docker_socket(),
        paths_.state_dir + "/migration",
        options.add_input(request.step())};
    const auto outcome = std::make_shared<Outcome>();
    const std::lock_guard lock(mutex_);
    const auto now = std::chrono::steady_clock::now();
    std::erase_if(steps_, [&](const auto& entry) { return entry.second.is_abandoned(now); });
    if (steps_.size() >= kMaxSteps) {
      return resource_exhausted(
          "this node runs too many steps of `shoal migrate`: try again later");
    }
    agent::RunMigrationStepResponse response;
    response.set_id(std::to_string(now.time_since_epoch().count()) + "-" +
                    std::to_string(++count_));
    Step& step = steps_[response.id()];
    step.asked = now;
    step.pending = outcome;
    const auto work = [command, options, stopping, outcome] {
      Result<std::string> result = run_program(command, kMaxStepTime, stopping, options);
      const std::lock_guard finish(outcome->mutex);
      outcome->result = std::move(result);
      outcome->ended.notify_all();
    };
    if (try_start_thread([&] { step.thread = std::jthread(work); })) return response;
    steps_.erase(response.id());
    return thread_refused();
  }

  Result<agent::RunMigrationStepResponse> wait(const agent::RunMigrationStepRequest& request) {
    const std::string& id = request.id();
    const std::shared_ptr<Outcome> outcome = SHOAL_TRY(find(id));
    agent::RunMigrationStepResponse response;
    response.set_id(id);
    {
      std::unique_lock lock(outcome->mutex);
      if (!outcome->ended.wait_for(lock, kWaitTime, [&] { return outcome->result.has_value(); })) {
        return response;
      }
    }
    const std::lock_guard lock(mutex_);
    steps_.erase(id);
    if (!*outcome->result) return outcome->result->error();
    response.set_done(true);
    response.set_output(**outcome->result);
    return response;
  }

 private:
  static constexpr size_t kMaxSteps = 16;
  static constexpr std::chrono::seconds kWaitTime{3};  // A relayed call may take 10 seconds.
  static constexpr std::chrono::hours kMaxStepTime{24 * 7};
  static constexpr std::chrono::seconds kKeepTime{60};

  struct Outcome {
    std::mutex mutex;
    std::condition_variable ended;
    std::optional<Result<std::string>> result;
  };
  struct Step {
    std::shared_ptr<Outcome> pending;
    std::chrono::steady_clock::time_point asked;
    std::jthread thread;

    bool is_abandoned(std::chrono::steady_clock::time_point now) const {
      const std::lock_guard lock(pending->mutex);
      return pending->result.has_value() && now - asked > kKeepTime;
    }
  };

  Result<std::shared_ptr<Outcome>> find(const std::string& id) {
    const std::lock_guard lock(mutex_);
    const auto found = steps_.find(id);
    if (found == steps_.end()) return unavailable("shoald has restarted during a step");
    found->second.asked = std::chrono::steady_clock::now();
    return found->second.pending;
  }

  Result<std::string> find_dockerd() const {
    if (!dockerd_socket_.empty()) return dockerd_socket_;
    const std::vector<int> running = api::libnetwork::running_dockerds();
    // The step can still report Shoal's volumes.
    if (running.empty()) return std::string("none");
    return SHOAL_TRY(api::libnetwork::locate_dockerd(running.front(), "")).address;
  }

  const Paths paths_;
  const std::string dockerd_socket_;
  std::mutex mutex_;  // guards the members below
  std::map<std::string, Step> steps_;
  uint64_t count_ = 0;
};

}  // namespace

void add_migration_route(api::BlockingRoutes& routes, const Paths& paths,
                         const std::string& dockerd_socket) {
  routes.add(rpc::kRunMigrationStep,
             [steps = std::make_shared<MigrationSteps>(paths, dockerd_socket)](
                 const agent::RunMigrationStepRequest& request, api::Caller& caller) {
               return request.id().empty() ? steps->start(request, caller.stopping())
                                           : steps->wait(request);
             });
}

}  // namespace shoal::node
