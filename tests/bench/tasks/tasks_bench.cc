// tasks_bench WORKERS TASKS ROUNDS
//
// Runs a real manager and simulated workers in one process, and creates and removes a service. Each
// round prints four times in milliseconds: until all tasks are placed and committed, the manager
// thread's CPU time for that, until all nodes have their assignments, and until all tasks run.
#include <time.h>

#include <cstdio>

#include "manager/manager_test_fixture.h"
#include "manager/store/store.h"
#include "tests/bench/tasks/simulated_worker.h"

namespace shoal::bench {
namespace {

namespace rpc = shoal::control;
using manager::Task;
using manager::TaskState;
using std::chrono::steady_clock;

constexpr auto kHeartbeat = std::chrono::seconds(3);
constexpr auto kPatience = std::chrono::seconds(60);

double since(steady_clock::time_point begun) {
  return std::chrono::duration<double, std::milli>(steady_clock::now() - begun).count();
}

struct Taken {  // milliseconds from the call that created the service
  double committed = 0;
  double told = 0;
  double running = 0;
  double processor = 0;  // of the manager's strand, until all were committed
};

// One manager as it is shipped, its state on disk, and its workers. A failure of what it is made
// of, which is the managers' test harness, ends the program.
class Cluster : public manager::test::ManagerTest {
 public:
  explicit Cluster(size_t workers) {
    SetUp();
    leader_ = hosts_.front().get();
    rpc::CreateNetworkRequest request;
    request.mutable_spec()->set_name("large");
    request.mutable_spec()->add_subnets()->set_subnet("10.0.0.0/9");
    network_ = call<rpc::CreateNetworkResponse>(&rpc::Cluster::Stub::CreateNetwork, request)
                   .network()
                   .id();
    for (size_t i = 0; i < workers; ++i) {
      const std::string name = "worker" + std::to_string(i);
      const auto& files = add_worker(name).files;
      workers_.push_back(std::make_unique<SimulatedWorker>(
          manager::manager_channel(files, leader_->port.address().str()), name, told_));
    }
    until("every worker is ready", [this, workers] {
      return on_strand([workers](const manager::Store& store) {
        const auto nodes = store.nodes();
        return static_cast<size_t>(std::count_if(nodes.begin(), nodes.end(), [](const auto* node) {
                 return node->status.state == manager::NodeState::kReady;
               })) >= workers;
      });
    });
  }
  ~Cluster() override {
    workers_.clear();
    TearDown();
  }

  // From nothing to `tasks` tasks that run, and back.
  Taken round(uint32_t tasks) {
    told_ = 0;
    Taken taken;
    const double processor = processor_ms();
    const auto begun = steady_clock::now();
    rpc::CreateServiceRequest request;
    services::ServiceSpec& spec = *request.mutable_spec();
    spec.set_name("web");
    spec.set_replicas(tasks);
    spec.mutable_task()->set_image("busybox");
    spec.mutable_task()->add_networks()->set_network_id(network_);
    spec.mutable_task()->mutable_placement()->add_constraints("node.role==worker");
    const auto id = call<rpc::CreateServiceResponse>(&rpc::Cluster::Stub::CreateService, request)
                        .service()
                        .id();
    until("all tasks are there", [this, tasks] {
      return on_strand(
          [tasks](const manager::Store& store) { return store.task_count() == tasks; });
    });
    taken.committed = since(begun);
    taken.processor = processor_ms() - processor;
    until("all are told to nodes", [this, tasks] { return told_ >= tasks; });
    taken.told = since(begun);
    until("all run", [this, &id, tasks] { return running(id) == tasks; });
    taken.running = since(begun);

    rpc::RemoveServiceRequest remove;
    remove.set_service(id);
    call<rpc::RemoveServiceResponse>(&rpc::Cluster::Stub::RemoveService, remove);
    until("all are gone", [this] {
      return on_strand([](const manager::Store& store) { return store.task_count() == 0; });
    });
    return taken;
  }

 private:
  void TestBody() override {}

  template <typename Response, typename Method, typename Request>
  Response call(Method method, const Request& request) {
    grpc::ClientContext context;
    manager::test::set_deadline(context);
    Response response;
    const grpc::Status status = (leader_->stub.get()->*method)(&context, request, &response);
    if (!status.ok()) give_up(status.error_message());
    return response;
  }

  template <typename Look>
  std::invoke_result_t<Look, const manager::Store&> on_strand(Look look) {
    return leader_->strand->call([this, look] { return look(leader_->manager->store()); });
  }

  double processor_ms() {
    return on_strand([](const manager::Store&) {
      timespec used{};
      clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
      return static_cast<double>(used.tv_sec) * 1e3 + static_cast<double>(used.tv_nsec) / 1e6;
    });
  }

  size_t running(const std::string& service) {
    return on_strand([id = manager::ServiceId(service)](const manager::Store& store) {
      const auto tasks = store.tasks_of(id);
      return static_cast<size_t>(std::count_if(tasks.begin(), tasks.end(), [](const Task* task) {
        return !task->node_id.empty() && task->status.state == TaskState::kRunning;
      }));
    });
  }

  template <typename Condition>
  void until(const std::string& what, Condition condition) {
    const auto end = steady_clock::now() + kPatience;
    while (!condition()) {
      if (steady_clock::now() > end) give_up("waited in vain until " + what);
      if (steady_clock::now() > heartbeat_) {
        heartbeat_ = steady_clock::now() + kHeartbeat;
        for (const auto& worker : workers_) worker->heartbeat();
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  [[noreturn]] static void give_up(const std::string& why) {
    std::fprintf(stderr, "tasks_bench: %s\n", why.c_str());
    std::_Exit(1);
  }

  manager::test::Host* leader_ = nullptr;
  std::string network_;
  std::atomic<size_t> told_ = 0;
  std::vector<std::unique_ptr<SimulatedWorker>> workers_;
  steady_clock::time_point heartbeat_;
};

}  // namespace
}  // namespace shoal::bench

int main(int argc, char** argv) {
  if (argc != 4) {
    std::fputs("usage: tasks_bench WORKERS TASKS ROUNDS\n", stderr);
    return 2;
  }
  ::testing::InitGoogleTest();
  GTEST_FLAG_SET(throw_on_failure, true);
  shoal::bench::Cluster cluster(std::stoul(argv[1]));
  for (int round = std::stoi(argv[3]); round > 0; --round) {
    const auto taken = cluster.round(static_cast<uint32_t>(std::stoul(argv[2])));
    std::printf("%.1f %.1f %.1f %.1f\n", taken.committed, taken.processor, taken.told,
                taken.running);
    std::fflush(stdout);
  }
  return 0;
}
