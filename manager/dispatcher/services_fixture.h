// A leader with two nodes that follow it, and how services and their tasks come and go there.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "manager/dispatcher/dispatcher_fixture.h"

namespace shoal::manager {

class ServicesTest : public DispatcherTest {
 protected:
  ServicesTest() {
    for (const char c : {'a', 'b'}) {
      add_node(c);
      register_node(static_cast<StreamId>(c), c);
    }
    network_ = add_network("back");
    pump();
    follow('a');
    follow('b');
  }

  template <typename Id>
  Id draw_id() {
    std::array<uint8_t, 16> random;
    rng_.fill(random);
    return Id::from_random(random);
  }
  void run(Operation operation) { apply(Command{{1}, rng_.next(), std::move(operation)}); }

  ServiceSpec spec_of(const std::string& name) {
    ServiceSpec spec;
    spec.name = name;
    spec.task.image = "shop";
    spec.task.networks = {{network_, {name + "-alias"}, {}}};
    return spec;
  }
  ServiceId create(const ServiceSpec& spec) {
    const auto id = draw_id<ServiceId>();
    run(CreateService{id, spec});
    pump();
    return id;
  }
  ChangeTasks change(const ServiceId& service) {
    ChangeTasks op;
    op.service = service;
    op.revision = store_.service(service)->revision;
    return op;
  }
  TaskId place(const ServiceId& service, char node) {
    const auto id = draw_id<TaskId>();
    ChangeTasks op = change(service);
    op.create = {{id, 1, 0, node_id(node), ""}};
    run(op);
    pump();
    return id;
  }
  // On one node; the reports that they run.
  std::vector<TaskReport> place_many(const ServiceId& service, uint32_t tasks) {
    std::vector<TaskReport> reports;
    ChangeTasks op = change(service);
    for (uint32_t slot = 1; slot <= tasks; ++slot) {
      op.create.push_back({draw_id<TaskId>(), slot, 0, node_id('a'), ""});
      reports.push_back(report(op.create.back().id, TaskState::kRunning));
    }
    run(op);
    return reports;
  }
  void stop(const TaskId& task) {
    ChangeTasks op = change(store_.task(task)->service_id);
    op.stop = {task};
    run(op);
    pump();
  }
  static TaskReport report(const TaskId& task, TaskState state, const std::string& message = "") {
    TaskReport out{task, {}};
    out.status.state = state;
    out.status.message = message;
    return out;
  }
  void tell(StreamId stream, std::vector<TaskReport> reports) {
    dispatcher_.reported(stream, std::move(reports), draw().now);
  }
  // By the session of the task's node, 20 ms after what was said before.
  void become(const TaskId& task, TaskState state, const std::string& message = "") {
    now_ = now_ + kPushInterval;
    tell(stream_of(store_.task(task)->node_id), {report(task, state, message)});
    pump();
    ASSERT_EQ(store_.task(task)->status.state, state);
  }
  TaskId run_one(const ServiceId& service, char node) {
    const TaskId task = place(service, node);
    become(task, TaskState::kRunning);
    follow('a');
    follow('b');
    return task;
  }

  // Time passes, and the node of this stream is heard meanwhile.
  void stay_with(StreamId stream, Duration time) {
    for (const Instant end = now_ + time; now_ < end;) {
      dispatcher_.heard(stream, now_);
      advance(std::min<Duration>(seconds(1), end - now_));
    }
  }

  static StreamId stream_of(const NodeId& node) { return static_cast<StreamId>(node.view()[0]); }
  // The last round that this stream was told of; 0: none since the last call of clear().
  uint64_t round(StreamId stream) {
    uint64_t last = 0;
    for (const Assignments& one : told<Assignments>(stream)) {
      last = std::max(last, one.services_round);
    }
    return last;
  }
  void follow(StreamId stream) {
    if (round(stream) != 0) dispatcher_.services_in_place(stream, round(stream));
    pump();
  }
  void clear() {
    for (auto& [stream, inbox] : inbox_) inbox.clear();
  }
  Assignments last(StreamId stream) {
    const auto all = told<Assignments>(stream);
    return all.empty() ? Assignments() : all.back();
  }
  // Returns each view that an update since clear() has sent or edited, as the node then has it.
  std::vector<ServiceView> views(StreamId stream) {
    std::vector<ServiceView> out;
    std::map<ServiceId, ServiceView> known;
    size_t cleared = history_[stream].size() - told<Assignments>(stream).size();
    for (const Assignments& one : history_[stream]) {
      std::vector<ServiceId> changed;
      for (const ServiceView& view : one.services) known[changed.emplace_back(view.id)] = view;
      for (const BackendEdit& edit : one.backend_edits) {
        ServiceView::Backends& backends = known.at(edit.service).backends;
        backends.erase({.task = edit.task});
        if (edit.backend) backends.insert(*edit.backend);
        if (!std::ranges::contains(changed, edit.service)) changed.push_back(edit.service);
      }
      if (cleared > 0) {
        --cleared;
        continue;
      }
      for (const ServiceId& id : changed) out.push_back(known.at(id));
    }
    return out;
  }
  // Whether its node was told last that it may stop; nothing: it was told nothing since clear().
  std::optional<bool> may_stop(const TaskId& task) {
    std::optional<bool> out;
    for (const Assignments& one : told<Assignments>(stream_of(store_.task(task)->node_id))) {
      for (const AssignedTask& assigned : one.tasks) {
        if (assigned.task.id == task) out = assigned.stop;
      }
    }
    return out;
  }

  NetworkId network_;
};

}  // namespace shoal::manager
