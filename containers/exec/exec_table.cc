#include "containers/exec/exec_table.h"

#include <utility>

namespace shoal::worker {

void ExecTable::add(streams::Exec exec) {
  Entry& entry = entries_[exec.id()];
  entry.bytes = exec.ByteSizeLong();
  entry.exec = std::move(exec);
  entry.number = ++last_number_;
  trim(false);
}

ExecTable::Entry* ExecTable::find(const std::string& id) {
  const auto found = entries_.find(id);
  return found == entries_.end() ? nullptr : &found->second;
}

bool ExecTable::finish(const std::string& id, int32_t exit_code) {
  Entry* const entry = find(id);
  if (entry == nullptr || entry->exec.has_exit_code()) return false;
  entry->exec.set_running(false);
  entry->exec.set_exit_code(exit_code);
  entry->number = ++last_number_;
  trim(true);
  return true;
}

std::vector<std::string> ExecTable::unfinished(const std::string& container) const {
  std::vector<std::string> ids;
  for (const auto& [id, entry] : entries_) {
    const streams::Exec& exec = entry.exec;
    if (!exec.has_exit_code() && exec.process().container() == container) ids.push_back(id);
  }
  return ids;
}

void ExecTable::remove_container(const std::string& container) {
  std::erase_if(entries_, [&](const auto& item) {
    return item.second.exec.process().container() == container;
  });
}

void ExecTable::trim(bool ended) {
  while (true) {
    size_t count = 0;
    size_t bytes = 0;
    auto oldest = entries_.end();
    for (auto it = entries_.begin(); it != entries_.end(); ++it) {
      const Entry& entry = it->second;
      if (entry.exec.running() || entry.exec.has_exit_code() != ended) continue;
      if (++count == 1 || entry.number < oldest->second.number) oldest = it;
      bytes += entry.bytes;
    }
    if (count <= 1 || (count <= kMaxExecs && bytes <= kMaxBytes)) return;
    entries_.erase(oldest);
  }
}

}  // namespace shoal::worker
