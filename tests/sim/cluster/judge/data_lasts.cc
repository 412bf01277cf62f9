#include "tests/sim/cluster/judge/data_lasts.h"

#include <algorithm>
#include <array>
#include <string>
#include <variant>

namespace shoal::cluster_sim::judge {
namespace {

const Container::Mounted* rows_in(const Container& container) {
  const auto found =
      std::ranges::find(container.mounts, std::string(kRowsTarget), &Container::Mounted::target);
  return found == container.mounts.end() ? nullptr : &*found;
}

}  // namespace

std::vector<HostIndex> holders_of(const Rows& rows, Cluster& cluster) {
  std::vector<HostIndex> hosts;
  for (HostIndex host = 0; rows.latest && host < cluster.size(); ++host) {
    const HostVolumes::Copy* const copy = cluster.machine(host).containerd.volumes.find(rows.name);
    if (copy == nullptr || copy->files->written != rows.latest->written) continue;
    hosts.insert(copy->mark ? hosts.end() : hosts.begin(), host);
  }
  return hosts;
}

bool are_lost(const Rows& rows, Cluster& cluster) {
  return holders_of(rows, cluster).empty() && std::ranges::any_of(rows.nodes, [&](const auto& id) {
           return cluster.machine(cluster.network().host_of(id).value_or(0))
               .containerd.volumes.replaced;
         });
}

void DataLasts::applied(const std::vector<manager::Change>& changes) {
  constexpr std::array kStages = {"checks", "stops",  "copies", "installs", "marks",
                                  "opens",  "awaits", "starts", "cleans",   "has ended"};
  for (const manager::Change& change : changes) {
    const auto* const move = std::get_if<manager::DataMove>(&change.object);
    if (move == nullptr || change.removed) continue;
    truth_.cluster().world().trace("store", std::string("the move ") +
                                                kStages.at(static_cast<size_t>(move->stage)) + " " +
                                                move->failure);
    rows_.nodes.insert(move->to);
    if (move->returning) verdicts_.saw("a move goes back");
    if (!move->failure.empty() && !move->switched) verdicts_.saw("a move is given up");
    ledger_.on_move_step();
  }
}

void DataLasts::fail(const std::string& kind, const std::string& text) {
  // The two sides may each have moved or written the rows.
  if (truth_.split().ended != kLongAgo) return verdicts_.excuse(Exception::kSplitCluster);
  verdicts_.violation(kind, text);
}

void DataLasts::compare(const Life& life, const Container::Mounted& mount) {
  if (mount.files->written == rows_.latest->written) {
    if (mount.files != rows_.latest) verdicts_.saw("a task starts on a copy of the rows");
  } else if (mount.files->written) {
    fail("data/older-copy", life.name + " starts on a copy that lacks the latest rows");
  } else if (!rows_.released || !are_lost(rows_, truth_.cluster())) {
    fail("data/empty", life.name + " starts without the rows");
  }
}

void DataLasts::starting(const Life& life, const Container& container) {
  const Container::Mounted* const mount = rows_in(container);
  if (mount == nullptr) return;
  rows_.services.insert(container.service);
  rows_.nodes.insert(life.node->stored.id);
  // A release gives each slot an empty start of its own.
  if (rows_.latest && !(mount->read_only && rows_.released)) compare(life, *mount);
  if (mount->read_only) return;
  if (writer_ != nullptr && writer_ != &life && truth_.runs_now(*writer_)) {
    fail("data/two-writers", writer_->name + " and " + life.name + " both write the rows");
  }
  writer_ = &life;
  rows_.name = mount->name;
  rows_.latest = mount->files;
}

void DataLasts::check_at_rest() {
  Cluster& cluster = truth_.cluster();
  if (!rows_.latest || are_lost(rows_, cluster)) return;
  const std::vector<HostIndex> holders = holders_of(rows_, cluster);
  if (holders.empty()) return fail("data/lost", "no host has the latest rows");
  // The services wait for a node that the operator has removed.
  const auto is_member = [this](HostIndex host) { return truth_.host(host).node->member.holds(); };
  if (!std::ranges::all_of(holders, is_member)) return;
  size_t live = 0;
  for (HostIndex host = 0; host < cluster.size(); ++host) {
    const HostVolumes::Copy* const copy = cluster.machine(host).containerd.volumes.find(rows_.name);
    if (copy != nullptr && !copy->mark && is_member(host)) ++live;
  }
  const HostIndex home = holders.front();
  if (live != 1 || cluster.machine(home).containerd.volumes.find(rows_.name)->mark) {
    return fail("data/not-one-live-copy",
                std::to_string(live) + " copies are live, and the rows are on " + host_name(home));
  }
  for (const std::string& service : rows_.services) {
    const auto tasks = cluster.running(service);
    const bool reads = service != truth_.history().service_of(*writer_->task).stored.spec.name;
    if ((reads && rows_.released) || (tasks.size() == 1 && tasks.front().first == home)) continue;
    fail("data/service-is-elsewhere",
         service + " does not run with the rows on " + host_name(home));
  }
}

}  // namespace shoal::cluster_sim::judge
