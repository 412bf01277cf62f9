// Which nodes are told a secret, and when they are to forget it.
#include <gmock/gmock.h>

#include "manager/dispatcher/dispatcher_fixture.h"

namespace shoal::manager {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class SentFiles : public DispatcherTest {
 protected:
  SentFiles() {
    for (const char c : {'a', 'b'}) {
      add_node(c);
      register_node(static_cast<StreamId>(c), c);
    }
  }
  void run(Operation operation) {
    apply(Command{{1}, rng_.next(), std::move(operation)});
    pump();
  }
  template <typename Id>
  static Id id(char c) {
    return Id(std::string(kIdLength, c));
  }
  void make_secret(char c) {
    TaskFile file;
    file.id = id<TaskFileId>(c);
    file.name = std::string(1, c);
    file.data = "content";
    run(CreateFile{file});
  }
  static ServiceSpec web(const std::string& secrets) {
    ServiceSpec spec;
    spec.name = "web";
    spec.task.image = "web";
    for (const char c : secrets) {
      const std::string name(1, c);
      spec.task.files.push_back({id<TaskFileId>(c), FileKind::kSecret, name, "/" + name});
    }
    return spec;
  }
  void place(char task, char node, bool ready = false) {
    ChangeTasks change;
    change.service = id<ServiceId>('w');
    change.revision = store_.service(change.service)->revision;
    change.create = {{id<TaskId>(task), 1, 0, node_id(node), ""}};
    change.create[0].ready = ready;
    run(change);
  }
  void become(char task, TaskState state) {
    TaskStatus status;
    status.state = state;
    run(ReportTasks{store_.task(id<TaskId>(task))->node_id, {{id<TaskId>(task), status}}});
  }
  // "+s -x": what a stream was told since the last call, in order.
  std::string news(StreamId stream) {
    std::string out;
    for (const Assignments& one : told<Assignments>(stream)) {
      for (const TaskFile& file : one.files) {
        EXPECT_EQ(file.data, "content");
        out += (out.empty() ? "+" : " +") + file.name;
      }
      for (const TaskFileId& gone : one.removed_files) {
        out += (out.empty() ? "-" : " -") + gone.str().substr(0, 1);
      }
    }
    inbox_[stream].clear();
    return out;
  }
};

TEST_F(SentFiles, AReadyTaskHasItBeforeItStarts) {
  make_secret('s');
  run(CreateService{id<ServiceId>('w'), web("s")});
  place('t', 'a', true);
  EXPECT_EQ(news('a'), "+s");
}

TEST_F(SentFiles, OnlyNodesWithATaskThatUsesItHaveOneWhileItDoes) {
  make_secret('s');
  make_secret('x');
  run(CreateService{id<ServiceId>('w'), web("s")});
  EXPECT_EQ(news('a') + news('b'), "") << "no task, no secret";
  place('1', 'a');
  const auto come = told<Assignments>('a');
  ASSERT_EQ(come.size(), 1U);
  EXPECT_EQ(come[0].tasks.size(), 1U) << "with its task";
  EXPECT_EQ(news('a'), "+s");
  place('2', 'a');
  become('1', TaskState::kRunning);
  EXPECT_EQ(news('a'), "") << "it has it";
  become('1', TaskState::kFailed);
  EXPECT_EQ(news('a'), "") << "the other one uses it";
  become('2', TaskState::kFailed);
  EXPECT_EQ(news('a'), "-s");
  EXPECT_EQ(news('b'), "");
}

TEST_F(SentFiles, AnUpdateBringsTheNewOneWithItsTasks) {
  make_secret('s');
  make_secret('x');
  run(CreateService{id<ServiceId>('w'), web("s")});
  place('1', 'a');
  news('a');
  run(UpdateService{id<ServiceId>('w'), 0, web("x")});
  EXPECT_EQ(news('a'), "") << "the task of before goes on with its own";
  place('2', 'b');
  EXPECT_EQ(news('b'), "+x");
  place('3', 'a');
  EXPECT_EQ(news('a'), "+x");
  ChangeTasks stop;
  stop.service = id<ServiceId>('w');
  stop.stop = {id<TaskId>('1')};
  run(stop);
  EXPECT_EQ(news('a'), "-s");
}

// A node finds a task's data by the ID in its spec alone, and knows nothing of versions.
TEST_F(SentFiles, EachTaskGetsItsOwnVersionAndNoNodeGetsAnother) {
  const auto data_of_tasks = [&](StreamId stream) {
    std::map<TaskFileId, std::string> files;
    std::vector<std::string> out;
    for (const Assignments& one : told<Assignments>(stream)) {
      for (const TaskFile& file : one.files) files[file.id] = file.data;
      for (const AssignedTask& task : one.tasks) out.push_back(files[task.spec.files.at(0).file]);
    }
    EXPECT_EQ(files.size(), out.size());
    return out;
  };
  make_secret('s');
  run(CreateService{id<ServiceId>('w'), web("s")});
  place('1', 'a');
  run(SetFileData{id<TaskFileId>('s'), 0, {}, "second"});
  place('2', 'a');
  place('3', 'b');
  EXPECT_THAT(data_of_tasks('a'), ElementsAre("content", "second"));
  EXPECT_THAT(data_of_tasks('b'), ElementsAre("second"));
  run(SetFileData{id<TaskFileId>('s'), 0, {}, "third"});
  register_node(100, 'a');
  EXPECT_THAT(data_of_tasks(100), ElementsAre("content", "second"));
}

TEST_F(SentFiles, ANodeThatComesBackIsToldAllOfItsOwnAgain) {
  make_secret('s');
  run(CreateService{id<ServiceId>('w'), web("s")});
  place('1', 'a');
  news('a');
  register_node(100, 'a');
  EXPECT_TRUE(told<Assignments>(100)[0].complete);
  EXPECT_EQ(news(100), "+s");
  register_node(101, 'b');
  EXPECT_EQ(news(101), "");
  run(RemoveService{id<ServiceId>('w')});
  EXPECT_EQ(news(100), "-s");
}

}  // namespace
}  // namespace shoal::manager
