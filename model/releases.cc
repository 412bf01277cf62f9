#include "model/releases.h"

#include <algorithm>
#include <set>

#include "base/types/number.h"
#include "model/needed_images.h"

namespace shoal::manager {

uint64_t changed_in(const Labels& service_labels) {
  const auto label = service_labels.find(kChangedInLabel);
  if (label == service_labels.end()) return 0;
  // Anyone can edit the label, and the next number must not overflow.
  return leading_number<uint32_t>(label->second).value_or(0);
}

ServiceCode code_of(const ServiceSpec& spec) {
  return {changed_in(spec.labels), image_key(spec.task)};
}

bool Release::has(const std::string& service, const ServiceCode& code) const {
  const auto found = services.find(service);
  return found != services.end() && found->second.code == code;
}

bool Release::has_all(const ProjectCode& running) const {
  return std::ranges::all_of(running,
                             [this](const auto& each) { return has(each.first, each.second); });
}

size_t Release::bytes() const {
  constexpr size_t kEntryBytes = 64;
  size_t sum = document.size() + (1 + files.size()) * kEntryBytes;
  for (const auto& [name, service] : services) {
    sum += name.size() + service.code.image.size() + kEntryBytes;
    for (const std::string& other : service.dependencies) sum += other.size() + kEntryBytes;
  }
  return sum;
}

const Release* ProjectHistory::find(uint64_t number) const {
  const auto found = std::ranges::find(releases, number, &Release::number);
  return found == releases.end() ? nullptr : &*found;
}

const Release* ProjectHistory::last_good_before(uint64_t number) const {
  const Release* const later = find(number);
  if (later != nullptr && find(later->replaced) != nullptr) return find(later->replaced);
  const Release* last = nullptr;
  for (const Release& release : releases) {
    if (release.number < number && release.is_good()) last = &release;
  }
  return last;
}

const Release* ProjectHistory::live(const ProjectCode& running) const {
  const Release* const aimed_at = find(target);
  if (aimed_at != nullptr && aimed_at->has_all(running)) return aimed_at;
  const Release* best = nullptr;
  for (const Release& release : releases) {
    const bool is_worse = best != nullptr && best->is_good() && !release.is_good();
    if (release.has_all(running) && !is_worse) best = &release;
  }
  return best == nullptr ? aimed_at : best;
}

const Release* ProjectHistory::fallback(const ProjectCode& running) const {
  if (returning) return find(target);
  const Release* const current = live(running);
  if (current == nullptr) return nullptr;
  // The services went back by themselves, or one by one. This rollback confirms where they are.
  if (current->number != target && current->is_good()) return current;
  return last_good_before(current->number);
}

void ProjectHistory::trim(const ProjectCode& running) {
  if (releases.size() <= kKeptReleases) return;
  std::set<uint64_t> kept;
  for (const Release* const each : {find(target), live(running)}) {
    if (each == nullptr) continue;
    kept.insert(each->number);
    if (const Release* const good = last_good_before(each->number)) kept.insert(good->number);
  }
  const uint64_t recent = releases[releases.size() - kKeptReleases].number;
  std::erase_if(releases, [&](const Release& each) {
    return each.number < recent && !kept.contains(each.number);
  });
}

}  // namespace shoal::manager
