#include "manager/dispatcher/health_board.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/types/strings.h"
#include "model/health_report.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

HealthWarning no_session_warning(const Node& node) {
  const std::string tasks = is_stranded(node)
                                ? "tasks without lasting storage move to other nodes where possible"
                                : "running tasks keep serving";
  return {Code::kNoSession,
          "the node gossips but has no session with the managers, so it gets no new tasks; its " +
              tasks,
          "run `shoal status` on the node, and allow its TCP connections to the managers' cluster "
          "port (2377 by default), or drain the node to move its tasks without their local data"};
}

HealthWarning daemon_down_warning(const Node& node) {
  return {Code::kDaemonDown, node.status.message + "; the node gets no new tasks",
          "run `systemctl restart shoald` on the node, or drain the node to replace its tasks "
          "without their local data"};
}

HealthWarning held_warning(std::string cause) {
  return {Code::kEvictionHeld, std::move(cause),
          "check the managers' network and load; if a node is really gone, run `shoal node update "
          "--availability drain NODE` to replace its tasks now, without their local data"};
}

std::string codes_of(const std::vector<HealthWarning>& warnings) {
  std::set<std::string> codes;
  for (const HealthWarning& warning : warnings) codes.insert(warning.code.name());
  return join(codes, ", ");
}

}  // namespace

std::vector<HealthWarning> added_warnings(const std::vector<HealthWarning>& before,
                                          const std::vector<HealthWarning>& after) {
  std::vector<HealthWarning> out;
  for (const HealthWarning& warning : after) {
    const bool more = std::ranges::count(after, warning.code, &HealthWarning::code) >
                      std::ranges::count(before, warning.code, &HealthWarning::code);
    if (more && std::ranges::count(before, warning) == 0) out.push_back(warning);
  }
  return out;
}

void HealthBoard::report(const NodeId& node, const std::vector<HealthWarning>& warnings) {
  if (warnings.empty()) {
    changed_ = reports_.erase(node) != 0 || changed_;
    return;
  }
  reports_[node] = bounded_report(warnings);
  changed_ = true;
}

bool HealthBoard::note_clone(const NodeId& node, std::string host, Instant now) {
  const auto [it, added] = clones_.try_emplace(node, Clone{host, now});
  // With several clones, the warning keeps naming the first one until that one is gone.
  if (it->second.host == host || it->second.until - now < kCloneWarningLife / 2) {
    changed_ = changed_ || added || it->second.host != host;
    it->second = {std::move(host), now + kCloneWarningLife};
  }
  return added;
}

void HealthBoard::clear() {
  reports_.clear();
  clones_.clear();
  changed_ = false;
}

void HealthBoard::tick(Instant now) {
  const auto expired = [now](const auto& item) { return item.second.until <= now; };
  if (std::erase_if(clones_, expired) != 0) changed_ = true;
}

Instant HealthBoard::next_deadline() const {
  Instant next = Instant::max();
  for (const auto& [node, clone] : clones_) next = std::min(next, clone.until);
  return next;
}

bool HealthBoard::take_changed() { return std::exchange(changed_, false); }

HealthWarning HealthBoard::clone_warning(const NodeId& node, const Clone& clone) const {
  const HealthWarning warning{Code::kNodeCloned,
                              "another host (" + clone.host + ") uses the same identity as node " +
                                  store_.node_name(node) + ", and the managers refuse that clone",
                              "run `shoal leave --force` on the clone, then join it as a new node"};
  return bounded_report({warning}).front();
}

std::vector<HealthWarning> HealthBoard::of(const Node& node) const {
  std::vector<HealthWarning> out;
  const auto report = reports_.find(node.id);
  const bool is_outdated =
      report != reports_.end() &&
      std::ranges::count(report->second, Code::kVersionMismatch, &HealthWarning::code) != 0;
  if (is_held(node)) {
    out.push_back(held_warning(node.status.message));
  } else if (is_cut_off(node) && !is_outdated) {
    out.push_back(is_daemon_down(node) ? daemon_down_warning(node) : no_session_warning(node));
  }
  if (const auto clone = clones_.find(node.id); clone != clones_.end()) {
    out.push_back(clone_warning(node.id, clone->second));
  }
  if (report != reports_.end()) out.append_range(report->second);
  return out;
}

std::vector<HealthWarning> HealthBoard::for_status(const Node& node) const {
  const bool is_manager = node.spec.role == Role::kManager;
  std::vector<HealthWarning> out;
  for (const auto& [id, clone] : clones_) {
    const bool shown = id == node.id || (is_manager && out.size() < kMaxNodesInSummary);
    if (shown) out.push_back(clone_warning(id, clone));
  }
  if (!is_manager) return out;
  std::string named;
  size_t count = 0;
  size_t held = 0;
  for (const Node* other : store_.nodes()) {
    held += is_held(*other) ? 1 : 0;
    if (other->id == node.id || (!is_cut_off(*other) && !reports_.contains(other->id))) continue;
    if (++count > kMaxNodesInSummary) continue;
    named += (named.empty() ? "" : ", ") + store_.node_name(other->id) + " (" +
             codes_of(of(*other)) + ")";
  }
  if (count > kMaxNodesInSummary) {
    named += " and " + std::to_string(count - kMaxNodesInSummary) + " more";
  }
  if (held != 0) {
    out.push_back(
        held_warning("most nodes fell silent together, so the leader suspects itself and "
                     "holds the tasks of " +
                     std::to_string(held) + " of them"));
  }
  if (count != 0) {
    out.push_back(
        {Code::kOtherNodes, "other nodes have warnings: " + named, "see `shoal node ls`"});
  }
  return out;
}

}  // namespace shoal::manager
