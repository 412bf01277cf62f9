// DaemonContext is what the membership steps of one simulated daemon share.
#pragma once

#include <stop_token>
#include <utility>

#include "node/interruption.h"
#include "tests/sim/cluster/engine/blocking_thread.h"
#include "tests/sim/cluster/fakes/network.h"
#include "tests/sim/cluster/machine.h"

namespace shoal::cluster_sim {

struct DaemonContext {
  // Each step with a lasting effect calls this first, so that Machine::fuse can blow there.
  void next_part() {
    if (machine.fuse.parts == 0 || --machine.fuse.parts > 0) return;
    process.world().after(0s, std::exchange(machine.fuse.blow, nullptr));
    lifecycle.sleep(BlockingThread::kForever);
  }
  // Waits for the disk, as a write with fsync does.
  void sync() {
    next_part();
    const auto write = [this](const auto& done) {
      machine.disk.submit(process, 1ms, std::bind_front(done, ok_status()));
    };
    std::ignore = lifecycle.await("a write", BlockingThread::kForever, write);
  }
  std::stop_token token_of(node::membership::Work work) const {
    if (work == node::membership::Work::kFounding) return {};
    return work == node::membership::Work::kJoin ? join_work.token() : role_work.token();
  }

  Machine& machine;
  Network& network;
  Process& process;
  node::Interruption join_work{};
  node::Interruption role_work{};
  // It shares the strand's CPU, and the strand runs other jobs only while a step waits.
  BlockingThread lifecycle{process.world(), [this](Job job) { process.post(std::move(job)); }};
};

}  // namespace shoal::cluster_sim
