#include "manager/orchestrator/copy_survey.h"

#include <algorithm>
#include <utility>

#include "manager/store/cluster_version.h"

namespace shoal::manager {
namespace {

bool can_store_copies(const Store& store) {
  return require_version(store, ClusterVersion::k0_7, "storing the copies of data").ok();
}

bool has_stored_copies(const Store& store, const NodeId& node, const std::vector<DataCopy>& list) {
  const auto stored = store.node_copies().find(node);
  return stored == store.node_copies().end() ? list.empty() : stored->second.copies == list;
}

}  // namespace

void CopySurvey::clear() {
  unstored_.clear();
  store_due_ = Instant::max();
  tickets_.clear();
  wanted_ = false;
  round_.reset();
  answered_.clear();
}

void CopySurvey::reported(const NodeId& node, uint64_t question,
                          std::optional<std::vector<DataCopy>> copies) {
  if (copies) {
    unstored_[node].copies = reportable_copies(*std::move(copies));
    store_due_ = Instant();
  }
  if (!round_ || !round_->silent.contains(node)) return;
  if (question != begun_) {
    round_->unasked.insert(node);  // The question may have been lost with a session.
    return;
  }
  round_->silent.erase(node);
  round_->unasked.erase(node);
  round_->answered.insert(node);
  if (unstored_.contains(node)) round_->storing.insert(node);
}

void CopySurvey::answered(const NodeId& node, bool accepted, Instant now) {
  const auto report = unstored_.find(node);
  if (report == unstored_.end()) return;
  report->second.propose_at = accepted ? now : now + kStoreAgain;
  store_due_ = Instant();
}

bool CopySurvey::take_ticket(const Service& service) {
  if (!can_store_copies(store_)) return true;
  Ticket& ticket = tickets_[service.id];
  if (ticket.round == 0 || ticket.spec_version != service.spec_version) {
    ticket = {begun_ + 1, service.spec_version};
    wanted_ = true;
  }
  if (ticket.round > (round_ ? begun_ - 1 : begun_)) return false;
  tickets_.erase(service.id);
  return true;
}

void CopySurvey::store_reports(Instant now, Effects& out) {
  if (now < store_due_) return;
  store_due_ = Instant::max();
  const bool can_store = can_store_copies(store_);
  for (auto it = unstored_.begin(); it != unstored_.end();) {
    auto& [node, report] = *it;
    const bool proposed = report.propose_at == Instant::max();
    if (store_.node(node) == nullptr ||
        (!proposed && has_stored_copies(store_, node, report.copies))) {
      if (round_) round_->storing.erase(node);
      it = unstored_.erase(it);
      continue;
    }
    if (can_store && report.propose_at <= now) {
      out.commands.push_back({node, report.copies});
      report.propose_at = Instant::max();
    }
    store_due_ = std::min(store_due_, can_store ? report.propose_at : now + kStoreAgain);
    ++it;
  }
}

void CopySurvey::begin_round(Instant now) {
  wanted_ = false;
  ++begun_;
  round_ = Round{.deadline = now + kAnswerTime};
  for (const Node* node : store_.nodes()) {
    if (node->status.state != NodeState::kDown) round_->silent.insert(node->id);
  }
  round_->unasked = round_->silent;
  pause_until_ = now + kPausePerNode * static_cast<int64_t>(round_->silent.size());
}

void CopySurvey::end_round(Effects& out) {
  answered_ = std::move(round_->answered);
  round_.reset();
  for (const auto& [service, ticket] : tickets_) {
    if (ticket.round == begun_) out.wake.push_back(service);
  }
}

CopySurvey::Effects CopySurvey::take_effects(Instant now) {
  Effects out;
  store_reports(now, out);
  if (!round_ && wanted_ && now >= pause_until_) begin_round(now);
  if (!round_) return out;
  if (now >= round_->deadline) {
    round_->silent.clear();
    round_->unasked.clear();
  }
  out.question = begun_;
  out.ask.assign(round_->unasked.begin(), round_->unasked.end());
  round_->unasked.clear();
  if (round_->silent.empty() && round_->storing.empty()) end_round(out);
  return out;
}

Instant CopySurvey::next_deadline() const {
  if (round_) return round_->silent.empty() ? store_due_ : std::min(store_due_, round_->deadline);
  return wanted_ ? std::min(store_due_, pause_until_) : store_due_;
}

}  // namespace shoal::manager
