// Tasks on a containerd of the test's own: what the managers would say is said here, and what the
// node tells of it is heard.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "base/runtime/program.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/unique_fd.h"
#include "worker/sandbox/naming/container_name_files.h"
#include "worker/supply/image_supply.h"
#include "worker/tasks/task_runner.h"

extern char** environ;  // NOLINT: POSIX declares it nowhere

namespace shoal::worker {
namespace {

using manager::TaskState;
using manager::TaskStatus;

constexpr std::chrono::seconds kPatience{60};  // on a machine that does much else
constexpr char kBusybox[] = "/usr/bin/busybox";

class Containerd {
 public:
  explicit Containerd(const std::string& directory) : socket(directory + "/containerd.sock") {
    const std::string config = directory + "/config.toml";
    std::ofstream(config) << "version = 2\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n";
    const std::vector<std::string> words = {
        "containerd", "--config",           config,      "--root", directory + "/root",
        "--state",    directory + "/state", "--address", socket,   "--log-level=error"};
    // If this program crashes, a surviving containerd holds its output open, and ctest waits.
    std::vector<const char*> arguments = {"setpriv", "--pdeathsig=TERM"};
    for (const std::string& word : words) arguments.push_back(word.c_str());
    arguments.push_back(nullptr);
    const auto* const argv = const_cast<char* const*>(arguments.data());
    EXPECT_EQ(posix_spawnp(&pid_, argv[0], nullptr, nullptr, argv, environ), 0);
    while (!std::filesystem::exists(socket) && waitpid(pid_, nullptr, WNOHANG) == 0) usleep(10'000);
  }
  ~Containerd() {
    kill(pid_, SIGTERM);
    waitpid(pid_, nullptr, 0);
  }

  const std::string socket;

 private:
  pid_t pid_ = 0;
};

// A node: its daemon may end and begin, its managers have `tasks_`.
class TasksTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    for (const char* program : {"/usr/bin/containerd", "/usr/sbin/runc", kBusybox}) {
      if (geteuid() == 0 && std::filesystem::exists(program)) continue;
      GTEST_SKIP() << "needs root, and " << program;
    }
    directory_ = "/var/lib/shoal-taskst-" + std::to_string(getpid());
    std::filesystem::create_directories(directory_ + "/box/bin");
    containerd_ = std::make_unique<Containerd>(directory_);
    std::filesystem::copy_file(kBusybox, directory_ + "/box/bin/busybox");
    for (const char* applet : {"sh", "sleep", "test"}) {
      std::filesystem::create_symlink("busybox", directory_ + "/box/bin/" + applet);
    }
    const auto packed = run_program(
        {"tar", "-C", directory_ + "/box", "-cf", directory_ + "/box.tar", "."}, kPatience, {});
    ASSERT_TRUE(packed.ok()) << packed.error().message;
  }
  static void TearDownTestSuite() {
    containerd_.reset();
    if (!directory_.empty()) std::filesystem::remove_all(directory_);
  }

  void SetUp() override {
    if (!containerd_) GTEST_SKIP();
    strand_.start("test-strand");
    start();
    containers::ImportImageRequest import;
    import.set_path(directory_ + "/box.tar");
    import.set_name("box");
    const auto imported = containers_->images().import(import);
    ASSERT_TRUE(imported.ok()) << imported.error().message;
  }
  void TearDown() override {
    if (!containers_) return;
    strand_.call([this] { runner_.reset(); });
    remove_tasks(*containers_);
    EXPECT_EQ(all().size(), 0U);
    containers_->stop();
  }

  void start() {
    ContainerNetworks none{
        [](const control::AttachRequest&, auto, const auto& done) {
          done(control::AttachResponse());
        },
        [](const control::DetachRequest&, const auto& done) { done(control::DetachResponse()); },
        [](const std::string&, const auto& done) { done(FoundNetwork()); },
        [](const std::string&, const std::string&, const auto& done) { done(common::Endpoint()); }};
    none.lease = [](const auto&, const auto&, auto, const auto& done) { done(Attached()); };
    none.report_lease = [](const auto&, bool, const auto& done) { done(LeaseReport()); };
    none.with_leases = [](const auto& use) { use(nullptr); };
    const ContainerNameFiles names{"/etc/resolv.conf"};
    none.create_name_files = std::bind_front(&ContainerNameFiles::create, names);
    none.renew_name_files = std::bind_front(&ContainerNameFiles::renew, names);
    containers_ =
        std::make_unique<Containers>(RuntimePlaces{containerd_->socket, directory_ + "/containers",
                                                   directory_ + "/run", SHOAL_LOG_PROGRAM},
                                     std::move(none));
    containers_->start();
    supply_ = std::make_unique<ImageSupply>(containers_->images(),
                                            SupplyPorts{.managers = [] { return ImageSources(); }});
    strand_.call([this] {
      runner_ = std::make_unique<TaskRunner>(
          TaskPlace{NodeId(), "h1"}, make_task_runtime(*containers_, *supply_),
          make_host_probes(containerd_->socket, {directory_}), catalogue_, strand_, clock_, [] {},
          [this](const auto& reports) { hear(reports); });
    });
  }
  // SIGKILL could not do less.
  void stop() {
    strand_.call([this] { runner_.reset(); });
    containers_->stop();
    containers_.reset();
  }

  // The managers: what they hear they know, and say so.
  void hear(const std::vector<manager::TaskReport>& reports) {
    {
      const std::lock_guard lock(mutex_);
      for (const manager::TaskReport& report : reports) {
        EXPECT_GE(report.status.state, tasks_[report.id].task.status.state) << "back in time";
        tasks_[report.id].task.status = report.status;
      }
    }
    heard_.notify_all();
    strand_.post([this, reports] {
      Assignments news;
      {
        const std::lock_guard lock(mutex_);
        for (const manager::TaskReport& report : reports) {
          const auto known = tasks_.find(report.id);
          if (known != tasks_.end()) news.tasks.push_back(known->second);
        }
      }
      deliver(news);
    });
  }
  void deliver(const Assignments& news) {
    catalogue_.apply(news);
    if (runner_) runner_->on_assignments(news);
  }
  void assign() {
    Assignments news;
    news.complete = true;
    {
      const std::lock_guard lock(mutex_);
      for (const auto& [id, task] : tasks_) news.tasks.push_back(task);
    }
    strand_.call([&] { deliver(news); });
  }
  TaskId add(const containers::ContainerSpec& spec, const std::string& image = "box") {
    const std::string number = std::to_string(tasks_.size());
    AssignedTask task;
    task.task.id = TaskId(std::string(kIdLength - number.size(), 't') + number);
    task.task.service_id = manager::ServiceId(std::string(kIdLength, 's'));
    task.task.slot = 1;
    task.task.status.state = TaskState::kAssigned;
    task.service_name = "web";
    task.spec.image = image;
    task.spec.container = spec.SerializeAsString();
    const std::lock_guard lock(mutex_);
    tasks_[task.task.id] = task;
    return task.task.id;
  }
  static containers::ContainerSpec shell(const std::string& script) {
    containers::ContainerSpec spec;
    for (const std::string& word : {std::string("sh"), std::string("-c"), script}) {
      spec.add_command(word);
    }
    spec.set_stop_timeout(0);
    return spec;
  }
  TaskStatus wait(const TaskId& id, TaskState state) {
    std::unique_lock lock(mutex_);
    const bool came =
        heard_.wait_for(lock, kPatience, [&] { return tasks_[id].task.status.state >= state; });
    const TaskStatus status = tasks_[id].task.status;
    EXPECT_TRUE(came) << id.str() << " is " << manager::name_of(status.state);
    EXPECT_EQ(status.state, state) << status.message;
    return status;
  }
  std::vector<containers::Container> all() {
    containers::ListRequest request;
    request.set_all(true);
    const auto list = containers_->reports().list(request);
    if (!list) {
      ADD_FAILURE() << list.error().message;
      return {};
    }
    return {list->containers().begin(), list->containers().end()};
  }
  void wait_until_all_are(size_t count) {
    for (int i = 0; i < 600 && all().size() != count; ++i) usleep(100'000);
    EXPECT_EQ(all().size(), count);
  }

  static inline std::string directory_;
  static inline std::unique_ptr<Containerd> containerd_;
  Strand strand_;
  SystemClock clock_;
  Catalogue catalogue_;
  std::unique_ptr<Containers> containers_;
  std::unique_ptr<ImageSupply> supply_;
  std::unique_ptr<TaskRunner> runner_;
  std::mutex mutex_;  // guards tasks_
  std::condition_variable heard_;
  std::map<TaskId, AssignedTask> tasks_;
};

TEST_F(TasksTest, ManyRunStopAndGo) {
  constexpr size_t kMany = 20;
  std::vector<TaskId> ids;
  for (size_t i = 0; i < kMany; ++i) ids.push_back(add(shell("sleep 1000")));
  const Instant begun = clock_.now();
  assign();
  for (const TaskId& id : ids) EXPECT_FALSE(wait(id, TaskState::kRunning).container.empty());
  std::cout << kMany << " tasks ran after "
            << std::chrono::duration_cast<std::chrono::milliseconds>(clock_.now() - begun).count()
            << " ms\n";
  for (const TaskId& id : ids) {
    const std::lock_guard lock(mutex_);
    tasks_[id].task.desired = TaskState::kShutdown;
    tasks_[id].stop = true;
  }
  assign();
  for (const TaskId& id : ids) wait(id, TaskState::kShutdown);
  EXPECT_EQ(all().size(), kMany) << "their logs are there";
  {
    const std::lock_guard lock(mutex_);
    tasks_.clear();
  }
  assign();
  wait_until_all_are(0);
}

TEST_F(TasksTest, EndsAndRefusalsAreTold) {
  const TaskId done = add(shell("exit 0"));
  const TaskId failed = add(shell("exit 3"));
  const TaskId imageless = add(shell("exit 0"), "127.0.0.1:1/none");
  containers::ContainerSpec wrong;
  wrong.add_command("nope");
  const TaskId commandless = add(wrong);
  containers::ContainerSpec sick = shell("sleep 1000");
  sick.mutable_health()->add_test("test");
  sick.mutable_health()->set_interval(200'000'000);
  sick.mutable_health()->set_retries(2);
  const TaskId unhealthy = add(sick);
  sick.mutable_health()->add_test("-e");
  sick.mutable_health()->add_test("/bin/sh");
  const TaskId healthy = add(sick);
  assign();
  EXPECT_EQ(wait(done, TaskState::kComplete).message, "");
  EXPECT_TRUE(wait(failed, TaskState::kFailed).message.starts_with("exit code 3: "));
  for (const TaskId& id : {imageless, commandless, unhealthy}) {
    const bool ran = id == unhealthy;
    std::cout << wait(id, ran ? TaskState::kFailed : TaskState::kRejected).message << "\n";
  }
  wait(healthy, TaskState::kRunning);
}

TEST_F(TasksTest, ADaemonThatWasAwayFindsThemAndTellsWhatItMissed) {
  const TaskId stays = add(shell("sleep 1000"));
  const TaskId ends = add(shell("sleep 1000"));
  assign();
  const std::string container = wait(stays, TaskState::kRunning).container;
  const std::string other = wait(ends, TaskState::kRunning).container;
  uint32_t pid = 0;
  for (const containers::Container& each : all()) {
    if (each.id() == other) pid = each.status().pid();
  }
  ASSERT_GT(pid, 1U);
  stop();
  kill(static_cast<pid_t>(pid), SIGKILL);
  start();
  assign();
  EXPECT_TRUE(wait(ends, TaskState::kFailed).message.starts_with("exit code 137: "));
  EXPECT_EQ(wait(stays, TaskState::kRunning).container, container);
  // Somebody's hand.
  containers::RemoveRequest remove;
  remove.set_container(container);
  remove.set_force(true);
  ASSERT_TRUE(containers_->remove(remove).ok());
  wait(stays, TaskState::kFailed);
}

TEST_F(TasksTest, ExecsWhoseClientsWentAwayMakeRoomForOthers) {
  const TaskId task = add(shell("sleep 1000"));
  assign();
  containers::ExecRequest request;
  request.set_container(wait(task, TaskState::kRunning).container);
  const auto begin = [&](const std::string& seconds, bool start) {
    request.clear_command();
    for (const std::string& word : {std::string("sleep"), seconds}) request.add_command(word);
    const auto made = containers_->execs().exec(request);
    if (!made.ok() || !start) return made.ok() ? made->stdout() : "refused";
    // As its client does, who then is gone.
    const UniqueFd out(open(made->stdout().c_str(), O_RDWR));
    const UniqueFd err(open(made->stderr().c_str(), O_RDWR));
    containers::StartExecRequest run;
    run.set_container(request.container());
    run.set_exec(made->exec());
    EXPECT_TRUE(containers_->execs().start(run).ok());
    return made->stdout();
  };
  const std::string runs = begin("1000", true);
  const std::string ended = begin("0", true);
  for (int i = 0; i < 1010; ++i) ASSERT_NE(begin("0", false), "refused") << i;
  EXPECT_TRUE(std::filesystem::exists(runs));
  EXPECT_FALSE(std::filesystem::exists(ended));
}

}  // namespace
}  // namespace shoal::worker
