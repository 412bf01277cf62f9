// A change of one backend is sent alone. The whole views of a new session are the oracle.
#include <gtest/gtest.h>

#include "manager/dispatcher/services_fixture.h"
#include "manager/dispatcher/wire.h"
#include "model/wire/service_messages.h"
#include "tests/fakes/counted_work.h"

namespace shoal::manager {
namespace {

class BackendEdits : public ServicesTest {
 public:
  using Mirror = std::map<ServiceId, ServiceView>;

  void reconnect(char node) {
    inbox_[static_cast<StreamId>(node)].clear();
    dispatcher_.closed(static_cast<StreamId>(node), now_);
    register_node(static_cast<StreamId>(node), node);
  }

  void read_into(Mirror& mirror, StreamId stream) {
    for (const Assignments& update : told<Assignments>(stream)) {
      if (update.complete) mirror.clear();
      for (const ServiceId& id : update.removed_services) mirror.erase(id);
      for (const ServiceView& view : update.services) mirror[view.id] = view;
      for (const BackendEdit& edit : update.backend_edits) {
        ASSERT_EQ(stream, 'b') << "the oracle gets no edits";
        ServiceView::Backends& backends = mirror.at(edit.service).backends;
        backends.erase({.task = edit.task});
        if (edit.backend) backends.insert(*edit.backend);
        ++edits_;
      }
    }
    inbox_[stream].clear();
  }

  void change_something(std::vector<ServiceId>& services) {
    const uint64_t choice = rng_.below(20);
    if (services.empty() || (choice == 0 && services.size() < 4)) {
      return services.push_back(create(spec_of("s" + std::to_string(index_))));
    }
    const ServiceId id = services[rng_.below(services.size())];
    const std::vector<const Task*> tasks = store_.tasks_of(id);
    if (choice == 1) {
      run(RemoveService{id});
      std::erase(services, id);
    } else if (choice == 2) {
      UpdateService update;
      update.id = id;
      update.spec = store_.service(id)->spec;
      update.spec.client_affinity = !update.spec.client_affinity;
      run(update);
    } else if (choice < 12 && !tasks.empty()) {
      ChangeTasks op = change(id);
      op.stop = {tasks[rng_.below(tasks.size())]->id};
      run(op);
    } else {
      become(place(id, 'a'), TaskState::kRunning);
    }
    pump();
  }

  size_t edits_ = 0;
};

TEST_F(BackendEdits, AddUpToTheWholeViewsAlsoInABusySession) {
  Mirror whole;
  Mirror edited;
  std::vector<ServiceId> services;
  for (int step = 0; step < 400; ++step) {
    if (rng_.below(5) == 0) blocked_.insert('b');
    change_something(services);
    if (blocked_.contains('b') && rng_.below(4) != 0) continue;
    blocked_.clear();
    dispatcher_.written('b', now_);
    pump();
    reconnect('a');
    read_into(whole, 'a');
    read_into(edited, 'b');
    ASSERT_EQ(edited, whole) << step;
    ASSERT_EQ(whole.size(), services.size());
  }
  EXPECT_GT(edits_, 50U);
}

TEST_F(BackendEdits, OfferedAndSentPartsAddUpToTheWholeViews) {
  Mirror whole;
  std::vector<ServiceId> services{create(spec_of("large"))};
  tell('a', place_many(services.front(), 130));
  std::vector<PartList> history(1);
  size_t reused = 0;
  for (int step = 0; step < 200; ++step) {
    change_something(services);
    if (step % 50 == 10) add_node(static_cast<char>('c' + step / 50));
    if (step % 50 == 20) add_network("n" + std::to_string(step));
    const PartList held = history[rng_.below(history.size())];
    PartOffer offer;
    for (const PartPtr& part : held) offer.push_back(part->digest);
    dispatcher_.closed('b', now_);
    register_node('b', 'b', state_version(), offer);

    PartList& parts = history.emplace_back(held);
    for (const uint32_t position : parts_.at('b').outdated) parts.at(position) = nullptr;
    std::erase(parts, nullptr);
    reused += parts.size();
    for (const PartList& sent : parts_.at('b').messages)
      parts.insert(parts.end(), sent.begin(), sent.end());
    dispatch::ManagerMessage sum;
    for (const PartPtr& part : parts) ASSERT_TRUE(sum.MergeFromString(part->bytes));
    Mirror resumed;
    for (const auto& view : sum.assignments().services())
      resumed[ServiceId(view.id())] = *wire::from_wire(view);
    for (const auto& edit : sum.assignments().backend_edits()) {
      resumed.at(ServiceId(edit.service_id()))
          .backends.insert(wire::from_wire(edit)->backend.value_or(ServiceView::Backend()));
    }
    reconnect('a');
    read_into(whole, 'a');
    ASSERT_EQ(resumed, whole) << step;
    ASSERT_EQ(sum.assignments().nodes_size(), std::ssize(store_.nodes()));
    ASSERT_EQ(sum.assignments().networks_size(), std::ssize(store_.networks()));
  }
  EXPECT_GT(reused, 500U);
}

TEST_F(BackendEdits, HoldTheTaskUntilEveryNodeHasAppliedThem) {
  const TaskId task = run_one(create(spec_of("web")), 'a');
  clear();
  stop(task);
  EXPECT_EQ(last('b').backend_edits,
            (std::vector{BackendEdit{store_.task(task)->service_id, task}}));
  follow('a');
  EXPECT_EQ(may_stop(task), false);
  follow('b');
  EXPECT_EQ(may_stop(task), true);
}

TEST_F(BackendEdits, OfATaskWithoutANetworkGoOnlyToItsOwnNode) {
  ServiceSpec spec = spec_of("batch");
  spec.task.networks.clear();
  const ServiceId batch = create(spec);
  clear();
  const TaskId task = place(batch, 'b');
  become(task, TaskState::kRunning);
  ASSERT_EQ(last('b').backend_edits.size(), 1U);
  EXPECT_TRUE(last('b').backend_edits.front().backend.has_value());
  stop(task);
  EXPECT_EQ(may_stop(task), true) << "it waits for no round";
  EXPECT_TRUE(told<Assignments>('a').empty());
}

// The cluster has `size` more nodes and services, and one service has `size` tasks.
class GrowingCluster : public BackendEdits {
 public:
  struct Cost {
    uint64_t instructions = 0;
    size_t bytes = 0;  // that a node without the task receives
  };

  explicit GrowingCluster(uint32_t size) {
    NetworkSpec wide;
    wide.name = "wide";
    wide.subnets.emplace_back().subnet = *Prefix::parse("10.128.0.0/16");
    network_ =
        std::get<Network>(*apply(control::create_network(store_, wide, {}, draw())).answer).id;
    for (uint32_t i = 0; i < size; ++i) {
      Node node;
      node.id = draw_id<NodeId>();
      node.description.hostname = "n" + std::to_string(i);
      apply(control::create_node(store_, node, draw()));
      run(CreateService{draw_id<ServiceId>(), spec_of("other" + std::to_string(i))});
    }
    const ServiceId web = create(spec_of("web"));
    std::vector<TaskReport> reports = place_many(web, size);
    task_ = reports.front().id;
    const TaskId other = reports.back().id;
    tell('a', std::move(reports));
    advance(seconds(1));
    clear();
    stop(other);  // The allocator sorts the memory that the set-up has freed.
    clear();
  }

  Cost stop_a_task() {
    Cost cost{count_instructions([this] { stop(task_); })};
    EXPECT_EQ(last('b').backend_edits.size(), 1U) << "a large service is not held back";
    for (const SessionMessage& each : inbox_['b']) cost.bytes += wire::to_wire(each).ByteSizeLong();
    return cost;
  }

 private:
  void TestBody() override {}

  TaskId task_;
};

TEST(BackendEditCost, IsTheSameWithTenTimesTheNodesServicesAndTasks) {
  SHOAL_RUN_COUNTED();
  const GrowingCluster::Cost small = GrowingCluster(100).stop_a_task();
  const GrowingCluster::Cost large = GrowingCluster(1000).stop_a_task();
  EXPECT_LE(large.bytes, 2 * small.bytes);
  EXPECT_LE(large.instructions, 2 * small.instructions);
}

}  // namespace
}  // namespace shoal::manager
