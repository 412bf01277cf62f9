#include "model/needed_images.h"

#include "model/container/image_name.h"
#include "model/registry.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kIdAlgorithm = "sha256:";
constexpr size_t kIdDigits = 64;

bool is_hexadecimal(std::string_view text) {
  return text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::string_view id_digits(std::string_view reference) {
  return reference.substr(reference.starts_with(kIdAlgorithm) ? kIdAlgorithm.size() : 0);
}

}  // namespace

bool is_image_id(std::string_view reference) {
  return reference.size() == kIdAlgorithm.size() + kIdDigits &&
         reference.starts_with(kIdAlgorithm) && is_hexadecimal(id_digits(reference));
}

bool is_tag_key(std::string_view key) {
  return !is_image_id(key) && key.find('@') == std::string_view::npos;
}

std::string image_key(std::string_view reference) {
  const std::string_view digits = id_digits(reference);
  if (digits.size() == kIdDigits && is_hexadecimal(digits)) {
    return std::string(kIdAlgorithm).append(digits);
  }
  const auto name = parse_image_reference(reference);
  if (!name) return "";
  return name->repository + (name->digest.empty() ? ":" + name->tag : "@" + name->digest);
}

std::string image_key(const TaskSpec& task) { return image_key(image_to_run(task)); }

void NeededImages::add(const Service& service) {
  add(service, service.spec.task);
  if (service.previous) add(service, service.previous->task);
  if (service.earlier) add(service, service.earlier->task);
  for (const auto& [revision, task] : service.former) add(service, task);
}

void NeededImages::add(const Service& service, const TaskSpec& task) {
  const std::string key = image_key(task);
  if (key.empty()) return;
  Need& need = by_key_[key];
  if (service.spec_version >= need.version) need = {service.spec.name, service.spec_version};
  const std::string_view digits = id_digits(task.image);
  if (digits.size() < kIdDigits && is_hexadecimal(digits))
    by_id_prefix_[std::string(digits)] = need;
}

void NeededImages::keep(const std::string& key, const std::string& service) {
  if (!key.empty()) by_key_.try_emplace(key, Need{service});
}

const NeededImages::Need* NeededImages::find(const std::string& key) const {
  if (const auto exact = by_key_.find(key); exact != by_key_.end()) return &exact->second;
  if (!is_image_id(key)) return nullptr;
  for (const auto& [prefix, need] : by_id_prefix_) {
    if (id_digits(key).starts_with(prefix)) return &need;
  }
  return nullptr;
}

}  // namespace shoal::manager
