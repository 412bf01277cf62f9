#include "manager/dispatcher/log_book.h"

#include <algorithm>
#include <utility>

#include "base/codec/unicode.h"
#include "model/rules/rules.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

// Its container is there, so there may be lines.
bool has_log(const Task& task) {
  return !task.node_id.empty() && !task.status.container.empty() && !is_retired(task);
}

bool wants_lines_of(const LogBook::Wanted& wanted, const Task& task) {
  return wanted.tail != 0U && (!task.is_over() || task.status.at >= wanted.since);
}

// What a node says, as a part of one line.
std::string told(std::string text) {
  constexpr size_t kMost = 300;
  std::ranges::replace(text, '\n', ' ');
  return printable_text(text, kMost);
}

}  // namespace

Result<LogBook::ReaderId> LogBook::open(Wanted wanted, Instant now) {
  if (readers_.size() >= kMaxLogReaders) {
    return resource_exhausted("too many clients are reading service logs (the limit is " +
                              std::to_string(kMaxLogReaders) +
                              "): stop another `shoal service logs` command");
  }
  Reader reader;
  const auto service = store_.find_service(wanted.target);
  if (service) {
    reader.service = (*service)->id;
  } else if (service.error().code != ErrorClass::kNotFound) {
    return service.error();
  } else {
    const auto task = store_.find_task(wanted.target);
    if (!task && task.error().code == ErrorClass::kNotFound) {
      return not_found("no such task or service: " + printable(wanted.target) +
                       ": run `shoal service ls` to list services");
    }
    reader.task = SHOAL_TRY(task)->id;
    reader.service = (*task)->service_id;
  }
  for (const LogPosition& position : wanted.read) reader.read[position.task] = position;
  reader.wanted = std::move(wanted);
  const ReaderId id = next_reader_++;
  readers_.emplace(id, std::move(reader));
  look(id, now);
  return id;
}

void LogBook::close(ReaderId reader) {
  readers_.erase(reader);
  std::erase_if(sent_, [&](const auto& item) { return item.second.reader == reader; });
}

std::vector<const Task*> LogBook::tasks_of(const Reader& reader) const {
  if (reader.task.empty()) return store_.tasks_of(reader.service);
  const Task* task = store_.task(reader.task);
  return task == nullptr ? std::vector<const Task*>() : std::vector<const Task*>{task};
}

// Sends for the logs of tasks that were not asked for yet.
void LogBook::look(ReaderId id, Instant now) {
  Reader& reader = readers_.at(id);
  // Of a task that starts while somebody follows, all lines are new.
  const bool first = !std::exchange(reader.looked, true);
  std::map<NodeId, ReadLogs> reads;
  std::vector<TaskId> fresh;
  for (const Task* task : tasks_of(reader)) {
    if (store_.node(task->node_id) == nullptr && !wants_lines_of(reader.wanted, *task)) continue;
    if (!has_log(*task) || !reader.asked.insert(task->id).second) continue;
    fresh.push_back(task->id);
    reads[task->node_id].tasks.push_back({task->id, task->status.container, {}});
  }
  if (!fresh.empty()) effects_.news.push_back({id, std::move(fresh), ""});
  for (auto& [node, read] : reads) {
    read.follow = reader.wanted.follow;
    if (first) read.tail = reader.wanted.tail;
    read.since = reader.wanted.since;
    send(id, {node, std::move(read)}, now + kLogPatience, now);
  }
  end_if_done(id);
}

void LogBook::send(ReaderId id, Subscription subscription, Instant give_up, Instant now) {
  const Reader& reader = readers_.at(id);
  for (ReadLogs::Task& task : subscription.read.tasks) {
    const auto read = reader.read.find(task.id);
    if (read != reader.read.end()) task.read = read->second;
  }
  do {
    subscription.read.subscription = rng_.next();
  } while (subscription.read.subscription == 0 || sent_.contains(subscription.read.subscription));
  effects_.subscriptions.push_back(subscription);
  const uint64_t number = subscription.read.subscription;
  sent_[number] = {id, std::move(subscription), give_up, now + kLogPatience, false, false, false};
}

void LogBook::end_if_done(ReaderId id) {
  const auto found = readers_.find(id);
  if (found == readers_.end()) return;
  const Reader& reader = found->second;
  const bool busy = std::any_of(sent_.begin(), sent_.end(),
                                [&](const auto& item) { return item.second.reader == id; });
  if (busy) return;
  if (reader.wanted.follow) {
    const bool is_gone = reader.task.empty()
                             ? store_.service(reader.service) == nullptr
                             : reader.asked.contains(reader.task) || !store_.task(reader.task);
    if (!is_gone) return;
  }
  effects_.ended.push_back({id, ok_status()});
  readers_.erase(found);
}

Result<LogBook::ReaderId> LogBook::take(uint64_t subscription, const NodeId& node,
                                        const std::vector<LogPosition>& read, bool last) {
  const auto found = sent_.find(subscription);
  if (found == sent_.end() || found->second.waits || found->second.subscription.node != node) {
    return not_found("the log subscription has ended");
  }
  Sent& sent = found->second;
  if (sent.held) return invalid_argument("the previous log chunk has not been consumed yet");
  const auto& tasks = sent.subscription.read.tasks;
  for (const LogPosition& position : read) {
    const bool asked = std::any_of(tasks.begin(), tasks.end(), [&](const ReadLogs::Task& task) {
      return task.id == position.task;
    });
    if (!asked) {
      return permission_denied("the log subscription of this node does not include task " +
                               position.task.str());
    }
  }
  Reader& reader = readers_.at(sent.reader);
  for (const LogPosition& position : read) reader.read[position.task] = position;
  sent.held = true;
  sent.last = last;
  return sent.reader;
}

void LogBook::taken(uint64_t subscription, Instant now) {
  const auto found = sent_.find(subscription);
  if (found == sent_.end()) return;
  Sent& sent = found->second;
  sent.held = false;
  sent.deadline = now + kLogPatience;
  readers_.at(sent.reader).missing.erase(sent.subscription.node);
  if (!sent.last) return;
  const ReaderId reader = sent.reader;
  sent_.erase(found);
  end_if_done(reader);
}

void LogBook::failed(uint64_t subscription, const std::string& why, Instant now) {
  miss(subscription, why, now);
}

void LogBook::unsent(uint64_t subscription, Instant now) {
  const auto found = sent_.find(subscription);
  if (found == sent_.end()) return;
  Sent& sent = found->second;
  const Node* node = store_.node(sent.subscription.node);
  const bool is_down = node == nullptr || node->status.state == NodeState::kDown;
  if (is_down || now >= sent.give_up) return miss(subscription, "", now);
  sent.waits = true;
  sent.deadline = now + kSessionAgain;
}

void LogBook::miss(uint64_t subscription, const std::string& why, Instant now) {
  const auto found = sent_.find(subscription);
  if (found == sent_.end()) return;
  Sent& sent = found->second;
  const ReaderId id = sent.reader;
  Reader& reader = readers_.at(id);
  const NodeId& node = sent.subscription.node;
  const bool removed = store_.node(node) == nullptr;
  if (reader.missing.insert(node).second) {
    const size_t tasks = sent.subscription.read.tasks.size();
    std::string notice = "node " + store_.node_name(node) + " ";
    notice += removed       ? "was removed from the cluster"
              : why.empty() ? "is not responding"
                            : "cannot read its logs (" + told(why) + ")";
    notice += ": the logs of " + std::to_string(tasks) + (tasks == 1 ? " task" : " tasks") +
              " on that node are missing";
    effects_.news.push_back({id, {}, std::move(notice)});
  }
  if (reader.wanted.follow && !removed) {
    sent.waits = true;
    sent.held = false;
    sent.deadline = now + kLogAgain;
    sent.give_up = sent.deadline;
    return;
  }
  sent_.erase(found);
  end_if_done(id);
}

// What is left of it: tasks whose node is gone go, too.
void LogBook::send_again(Sent sent, Instant now) {
  std::erase_if(sent.subscription.read.tasks,
                [&](const ReadLogs::Task& task) { return store_.task(task.id) == nullptr; });
  if (sent.subscription.read.tasks.empty()) return end_if_done(sent.reader);
  send(sent.reader, std::move(sent.subscription), sent.give_up, now);
}

void LogBook::tick(Instant now) {
  std::vector<uint64_t> due;
  for (const auto& [number, sent] : sent_) {
    if (!sent.held && sent.deadline <= now) due.push_back(number);
  }
  for (const uint64_t number : due) {
    const auto found = sent_.find(number);
    if (found == sent_.end()) continue;
    if (!found->second.waits) {
      miss(number, "", now);
      continue;
    }
    Sent sent = std::move(found->second);
    sent_.erase(found);
    send_again(std::move(sent), now);
  }
}

Instant LogBook::next_deadline() const {
  Instant next = Instant::max();
  for (const auto& [number, sent] : sent_) {
    if (!sent.held) next = std::min(next, sent.deadline);
  }
  return next;
}

void LogBook::applied(const std::vector<Change>& changes, Instant now) {
  if (readers_.empty()) return;
  std::set<ServiceId> changed;
  for (const Change& change : changes) {
    if (const auto* task = std::get_if<Task>(&change.object)) changed.insert(task->service_id);
    if (const auto* service = std::get_if<Service>(&change.object)) changed.insert(service->id);
  }
  std::vector<ReaderId> due;
  for (const auto& [id, reader] : readers_) {
    if (reader.wanted.follow && changed.contains(reader.service)) due.push_back(id);
  }
  for (const ReaderId id : due) look(id, now);
}

void LogBook::store_replaced(Instant now) {
  std::vector<ReaderId> all;
  for (const auto& [id, reader] : readers_) all.push_back(id);
  for (const ReaderId id : all) look(id, now);
}

void LogBook::clear(const Error& reason) {
  for (const auto& [id, reader] : readers_) effects_.ended.push_back({id, reason});
  readers_.clear();
  sent_.clear();
}

}  // namespace shoal::manager
