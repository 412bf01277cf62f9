#include "worker/assignments/feed.h"

#include "base/types/check.h"

namespace shoal::worker {

AssignmentFeed::AssignmentFeed(const Report& report, const NodeId& self)
    : catalogue_(self),
      rounds_{RoundTracker(std::bind_front(report, RoundKind::kServices)),
              RoundTracker(std::bind_front(report, RoundKind::kIdentities))} {}

void AssignmentFeed::subscribe(AssignmentStage stage, const std::string& name, Handler handler) {
  add(stage, name,
      {std::nullopt, [handler = std::move(handler)](const AssignmentChange& change,
                                                    const Acknowledge&) { handler(change); }});
}

void AssignmentFeed::subscribe(AssignmentStage stage, const std::string& name, RoundKind kind,
                               AcknowledgingHandler handler) {
  add(stage, name, {kind, std::move(handler)});
}

void AssignmentFeed::add(AssignmentStage stage, const std::string& name, Subscriber subscriber) {
  for (const auto& [key, other] : subscribers_) {
    SHOAL_CHECK(key.second != name, "two subscribers have the same name");
  }
  subscribers_.emplace(std::pair(stage, name), std::move(subscriber));
}

std::optional<RoundTracker::Ticket> AssignmentFeed::begin_round(RoundKind kind, uint64_t round) {
  if (round == 0) return std::nullopt;
  std::set<std::string> names;
  for (const auto& [key, subscriber] : subscribers_) {
    if (subscriber.acknowledges == kind) names.insert(key.second);
  }
  if (names.empty()) return std::nullopt;
  return rounds_[static_cast<size_t>(kind)].begin(round, std::move(names));
}

void AssignmentFeed::preload(const Assignments& objects) {
  catalogue_.apply(objects);
  for (const TaskId& task : objects.removed_tasks) catalogue_.add_former_backend(task);
}

void AssignmentFeed::publish(const Assignments& update, Instant opened) {
  const AssignmentChange change = apply_update(catalogue_, update, opened);
  const std::array tickets{begin_round(RoundKind::kServices, update.services_round),
                           begin_round(RoundKind::kIdentities, update.identities_round)};
  for (const auto& [key, subscriber] : subscribers_) {
    Acknowledge acknowledge;
    if (const std::optional<RoundKind> kind = subscriber.acknowledges) {
      const auto index = static_cast<size_t>(*kind);
      if (const std::optional<RoundTracker::Ticket> ticket = tickets[index]) {
        acknowledge = lifetime_.guard([this, index, name = key.second, ticket = *ticket] {
          rounds_[index].acknowledge(name, ticket);
        });
      }
    }
    subscriber.handler(change, acknowledge);
  }
}

void AssignmentFeed::publish_withdrawals(
    const std::map<WithdrawalKey, std::optional<Withdrawal>>& withdrawals) {
  const Assignments nothing;
  AssignmentChange change{{}, nothing, Instant()};
  change.from_gossip = true;
  for (const auto& [key, each] : withdrawals) {
    catalogue_.set_withdrawal(key, each, change);
    for (const auto& [service, task] : catalogue_.backends_on(key.first)) {
      if (task != key.second || !catalogue_.has_ended(*catalogue_.backend(service, task))) continue;
      change.ended.emplace(service, task);
    }
  }
  if (change.backends.empty() && change.ended.empty()) return;
  for (const auto& [key, subscriber] : subscribers_) subscriber.handler(change, {});
}

}  // namespace shoal::worker
