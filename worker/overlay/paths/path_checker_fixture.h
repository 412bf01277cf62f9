// Some PathCheckers in virtual time, for tests. Frames pass a filter, and notes always find a
// route.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>

#include "worker/overlay/paths/path_checker.h"

namespace shoal::worker {

class PathCheckerTest : public testing::Test {
 protected:
  static inline const NetworkId kShared{"n111111111111111111111111"};

  struct Host {
    NodeId id;
    std::unique_ptr<PathChecker> core;
    std::vector<ProbeTarget> targets;
    Handshake handshake;
    uint32_t filtered = 0;  // by Shoal's source filter
    bool old = false;       // It ignores everything.
    bool paused = false;    // It handles everything later.
    bool down = false;      // as gossip says
    std::vector<std::function<void()>> inbox;
    std::vector<PathChecker::Effects::Change> changes;
    std::vector<std::pair<Instant, PathEvidence>> evidence;
    std::vector<PathCheck> checked;
    size_t notes = 0;
    size_t notes_on_every_route = 0;
  };
  using Filter = std::function<bool(size_t from, size_t to, const ProbeFrame&)>;

  static NodeId id_of(size_t host) { return NodeId(std::to_string(host)); }
  static size_t host_of(const NodeId& id) { return std::stoul(id.str()); }

  void create(size_t count) {
    hosts_.resize(count);
    for (size_t i = 0; i < count; ++i) {
      hosts_[i].id = id_of(i);
      by_mac_[probe_mac(id_of(i))] = i;
      restart(i);
    }
  }
  void restart(size_t i) {
    hosts_[i].core = std::make_unique<PathChecker>(
        hosts_[i].id, rng_.next() | 1,
        PathChecker::Facts{[this](const NodeId& id) { return hosts_[host_of(id)].down; },
                           [this, i](const ProbeTarget&) { return hosts_[i].handshake; },
                           [this, i](const ProbeTarget&) { return hosts_[i].filtered; }},
        rng_);
    hosts_[i].core->set_targets(hosts_[i].targets, now_);
  }
  void link(size_t a, size_t b, PathTransport transport = PathTransport::kVxlan) {
    for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
      hosts_[from].targets.push_back(
          {.peer = id_of(to), .transport = transport, .network = kShared, .mtu = 1450});
    }
  }
  void apply_links() {
    for (Host& host : hosts_) host.core->set_targets(host.targets, now_);
  }
  void mesh(size_t count, PathTransport transport = PathTransport::kVxlan) {
    create(count);
    for (size_t a = 0; a < count; ++a) {
      for (size_t b = 0; b < a; ++b) link(a, b, transport);
    }
    apply_links();
  }

  void deliver(size_t to, std::function<void()> work) {
    in_flight_.emplace_back(now_ + latency_, [this, to, work = std::move(work)] {
      if (hosts_[to].old) return;
      if (hosts_[to].paused) return hosts_[to].inbox.push_back(work);
      work();
      carry_out(to);
    });
  }
  void carry_out(size_t from) {
    Host& host = hosts_[from];
    PathChecker::Effects effects = host.core->take_effects();
    for (const auto& sent : effects.frames) {
      const ProbeFrame frame = decode_probe(sent.bytes, true).value_or(ProbeFrame());
      const size_t to = by_mac_.at(frame.to);
      if (drops_ && drops_(from, to, frame)) continue;
      deliver(to, [this, to, frame] { hosts_[to].core->receive_frame(kShared, frame, now_); });
    }
    for (const auto& sent : effects.notes) {
      ++host.notes;
      if (sent.every_route) ++host.notes_on_every_route;
      if (drops_direct_notes_ && !sent.every_route) continue;
      const size_t to = host_of(sent.to);
      deliver(to, [this, from, to, note = decode_path_note(sent.bytes).value_or(PathNote())] {
        hosts_[to].core->receive_note(id_of(from), note, now_);
      });
    }
    host.changes.insert(host.changes.end(), effects.changes.begin(), effects.changes.end());
    for (const auto& [path, evidence] : effects.evidence)
      host.evidence.emplace_back(now_, evidence);
    for (auto& [id, results] : effects.checks) host.checked = std::move(results);
  }
  void run(Duration duration) {
    for (const Instant end = now_ + duration; now_ < end;) {
      now_ = now_ + resolution_;
      for (size_t i = 0; i < hosts_.size(); ++i) {
        Host& host = hosts_[i];
        if (host.old || host.paused) continue;
        if (host.core->next_deadline() <= now_) host.core->tick(now_);
        for (const auto& work : std::exchange(host.inbox, {})) work();
        carry_out(i);
        while (!in_flight_.empty() && in_flight_.front().first <= now_) {
          const auto work = std::move(in_flight_.front().second);
          in_flight_.pop_front();
          work();
        }
      }
    }
  }

  using Seen = std::pair<PathState, PathDirection>;
  static constexpr Seen kWorks{PathState::kHealthy, PathDirection::kUndetermined};
  static constexpr Seen kNotKnown{PathState::kUnknown, PathDirection::kUndetermined};

  Seen seen(size_t host, size_t peer) const {
    for (const PathStatus& path : hosts_[host].core->paths()) {
      if (path.peer == id_of(peer)) return {path.state, path.direction};
    }
    return kNotKnown;
  }
  size_t changes() const {
    size_t count = 0;
    for (const Host& host : hosts_) count += host.changes.size();
    return count;
  }
  Seen check(size_t host) {
    hosts_[host].checked.clear();
    hosts_[host].core->check(1, [](const ProbeTarget&) { return true; }, now_);
    run(std::chrono::milliseconds(1500));
    const PathStatus& status = hosts_[host].checked.at(0).status;
    return {status.state, status.direction};
  }
  // Drops the frames that would show `fault`, from host 0 to host 1 and perhaps back.
  void plant(PathState fault, bool both) {
    drops_ = [=](size_t from, size_t to, const ProbeFrame& frame) {
      const ProbeKind kind = fault == PathState::kMtuBlackHole ? ProbeKind::kFull : ProbeKind::kTcp;
      return from + to == 1 && (both || from == 0) &&
             (fault == PathState::kBroken || frame.kind == kind);
    };
  }
  size_t bytes_per_second(size_t host, std::chrono::seconds period) {
    const uint64_t before = hosts_[host].core->totals().bytes_sent;
    run(period);
    return (hosts_[host].core->totals().bytes_sent - before) / static_cast<size_t>(period.count());
  }

  SeededRng rng_{26};
  Instant now_{1'000'000'000};
  Duration resolution_ = std::chrono::milliseconds(50);
  Duration latency_{};
  std::vector<Host> hosts_;
  std::map<Mac, size_t> by_mac_;
  std::deque<std::pair<Instant, std::function<void()>>> in_flight_;
  Filter drops_;
  bool drops_direct_notes_ = false;
};

}  // namespace shoal::worker
