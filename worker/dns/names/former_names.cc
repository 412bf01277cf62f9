#include "worker/dns/names/former_names.h"

#include <algorithm>
#include <iterator>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/container/project.h"

namespace shoal::worker::dns {
namespace {

constexpr std::string_view kFormerNamesVersion = "1\n";
// Each holder of this class begins with it, and no container's ID does.
constexpr char kFormerHolder[] = "former/";
constexpr char kRestoredMember[] = "restored";

std::string former_member(const NetworkId& network, const std::string& key) {
  return format("{}/{}", network.str(), key);
}

// Tags and generated names cannot be another project's, and would fill the list.
bool may_have_namesake(std::string_view name, const std::string& project) {
  constexpr size_t kShortIdDigits = 12;
  const bool is_short_id = name.size() == kShortIdDigits &&
                           name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
  const bool is_generated = std::ranges::any_of(std::string_view("-_"), [&](char separator) {
    const size_t at = name.find(project + separator);
    return at != std::string_view::npos &&
           name.find(separator, at + project.size() + 1) != std::string_view::npos;
  });
  return !name.empty() && !name.starts_with('.') && !is_short_id && !is_generated;
}

}  // namespace

void FormerNames::restore(std::string_view text) {
  if (!text.starts_with(kFormerNamesVersion)) return;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> words = split_words(line);
    if (words.size() != 3) continue;
    projects_[std::string(words[0])].names[std::string(words[1])].emplace_back(words[2]);
  }
  for (auto& [name, project] : projects_) {
    project.members.insert(kRestoredMember);
    effects_.push_back({name, kFormerHolder, project.names});
  }
}

void FormerNames::finish_restoring() {
  for (auto next = projects_.begin(); next != projects_.end();) {
    const std::string name = (next++)->first;
    leave(name, kRestoredMember);
  }
}

std::string FormerNames::stored() const {
  std::string out(kFormerNamesVersion);
  for (const auto& [project, known] : projects_) {
    for (const auto& [network, names] : known.names) {
      for (const std::string& name : names) out += format("{} {} {}\n", project, network, name);
    }
  }
  return out;
}

void FormerNames::follow(const NameChange& change, Instant now) {
  if (const auto* const entry = std::get_if<NameEntry>(&change)) {
    put(*entry, now);
  } else if (const auto* const one = std::get_if<RemovedName>(&change)) {
    const auto old = entries_.extract(Place(one->network, one->key));
    if (!old.empty()) retire(old.key(), old.mapped(), {}, now);
  } else if (const auto* const all = std::get_if<RemovedNames>(&change)) {
    auto at = entries_.lower_bound(Place(all->network, ""));
    for (; at != entries_.end() && at->first.first == all->network; at = entries_.erase(at)) {
      retire(at->first, at->second, {}, now);
    }
  } else if (const auto* const held = std::get_if<ReservedNames>(&change)) {
    if (held->holder.starts_with(kFormerHolder)) return;
    if (held->names.empty()) return leave(held->project, held->holder);
    projects_[held->project].members.insert(held->holder);
  }
}

void FormerNames::put(const NameEntry& entry, Instant now) {
  const Place place(entry.network, entry.key);
  Entry next{is_task_entry(entry) ? std::string() : entry.project, {}};
  if (!next.project.empty() && !entry.service.empty()) {
    std::vector<std::string> tagged;
    for (const std::string& alias : entry.aliases) {
      if (Name::from_text(alias)) next.service_names.insert(alias);
      if (!alias.starts_with(kReservedNameTagPrefix)) continue;
      const std::string name = alias.substr(kReservedNameTagPrefix.size());
      tagged.insert(tagged.end(), {name, "tasks." + name});
    }
    next.service_names.insert(tagged.begin(), tagged.end());
    next.has_tags = !tagged.empty();
    if (next.has_tags) {
      effects_.push_back({next.project,
                          kFormerHolder + former_member(entry.network, entry.key),
                          {{entry.network.str(), tagged}}});
    }
  } else if (!next.project.empty()) {
    Project& project = projects_[next.project];
    project.members.insert(former_member(entry.network, entry.key));
    std::vector<std::string>& names = project.names[entry.network.str()];
    const size_t before = names.size();
    const auto add = [&](const std::string& name) {
      if (names.size() < kMaxNames && may_have_namesake(name, next.project) &&
          !std::ranges::contains(names, name)) {
        names.push_back(name);
      }
    };
    std::ranges::for_each(entry.aliases, add);
    add(entry.name);
    if (names.size() != before) {
      effects_.push_back({next.project, kFormerHolder, project.names});
      changed_ = true;
    }
  }
  if (const auto old = entries_.extract(place); !old.empty()) {
    retire(place, old.mapped(), next, now);
  }
  if (!next.project.empty()) entries_.emplace(place, std::move(next));
}

// Gives up what `old` had and `next` lacks.
void FormerNames::retire(const Place& place, const Entry& old, const Entry& next, Instant now) {
  const bool same_project = old.project == next.project;
  const std::string member = former_member(place.first, place.second);
  std::vector<std::string> lost;
  std::ranges::copy_if(old.service_names, std::back_inserter(lost), [&](const std::string& name) {
    return !same_project || !next.service_names.contains(name);
  });
  if (!lost.empty()) {
    const std::string holder = format("{}grace-{}", kFormerHolder, ++graces_begun_);
    graces_.push_back({now + kGrace, old.project, holder});
    effects_.push_back({old.project, holder, {{place.first.str(), lost}}});
  }
  if (old.has_tags && !(same_project && next.has_tags)) {
    effects_.push_back({old.project, kFormerHolder + member, {}});
  }
  if (!same_project) leave(old.project, member);
}

void FormerNames::leave(const std::string& project, const std::string& member) {
  const auto found = projects_.find(project);
  if (found == projects_.end()) return;
  found->second.members.erase(member);
  if (!found->second.members.empty()) return;
  effects_.push_back({project, kFormerHolder, {}});
  projects_.erase(found);
  changed_ = true;
}

void FormerNames::tick(Instant now) {
  for (; !graces_.empty() && graces_.front().end <= now; graces_.pop_front()) {
    effects_.push_back({graces_.front().project, graces_.front().holder, {}});
  }
}

Instant FormerNames::next_deadline() const {
  return graces_.empty() ? Instant::max() : graces_.front().end;
}

}  // namespace shoal::worker::dns
