#include "cli/move/storage_choice.h"

#include <algorithm>

#include "api/view/container_view.h"
#include "base/types/format.h"

namespace shoal::cli::moves {
namespace {

using migrate::flag_at;
using migrate::items_at;
using migrate::number_at;
using migrate::text_at;

Status check_no_writer(const control::MovePlan& plan, const Value& report, const std::string& what,
                       const std::string& host, bool allows_members) {
  for (const Value& user : items_at(report, "Users")) {
    if (allows_members && std::ranges::count(plan.services(), text_at(user, "Service")) != 0) {
      continue;
    }
    return conflict(format("container {} on {} writes to {}: stop that container",
                           text_at(user, "Name"), host, what));
  }
  return ok_status();
}

Status check_space(const Value& source, const Value& target, const std::string& what,
                   const std::string& host) {
  if (number_at(source, "Bytes") > number_at(target, "FreeBytes")) {
    return resource_exhausted(format("{} needs {}, but {} has {} free", what,
                                     rough_size(number_at(source, "Bytes")), host,
                                     rough_size(number_at(target, "FreeBytes"))));
  }
  if (number_at(source, "Inodes") <= number_at(target, "FreeInodes")) return ok_status();
  return resource_exhausted(format("{} has too few free inodes for {}", host, what));
}

}  // namespace

std::string storage_text(const std::string& name) {
  return name.starts_with('/') ? name : "volume " + name;
}

Result<StorageChoice> choose_for_storage(const control::MovePlan& plan,
                                         const control::MovePlan::Storage& storage,
                                         const Value& source, const Value& target, bool stopped) {
  const std::string what = storage_text(storage.source());
  const std::string& from = plan.from().hostname();
  const std::string& to = plan.to().hostname();
  const bool is_path = storage.source().starts_with('/');
  const auto is_same = [&](const char* key) {
    return text_at(source, key) == text_at(target, key);
  };
  if (is_path && flag_at(source, "Exists") && is_same("Identity") &&
      (!stopped || is_same("Fingerprint"))) {
    return StorageChoice{false, format("{} and {} share {}", from, to, what)};
  }
  if (storage.read_only() && flag_at(target, "HasFiles")) {
    return StorageChoice{false, format("{} keeps its own files in {}", to, what)};
  }
  if (storage.read_only() && !storage.of_project()) {
    if (flag_at(target, "Exists") || !text_at(target, "Problem").empty()) return StorageChoice();
    return conflict(format("{} has no {}: create or mount it there", to, what));
  }
  for (const auto& [report, host] : {std::pair(&source, &from), std::pair(&target, &to)}) {
    const std::string problem = text_at(*report, "Problem");
    if (!problem.empty()) return conflict(format("cannot copy {} on {}: {}", what, *host, problem));
    if (storage.read_only()) continue;
    SHOAL_TRY(check_no_writer(plan, *report, what, *host, report == &source && !stopped));
  }
  if (flag_at(target, "HasFiles") && !flag_at(source, "HasFiles")) {
    return conflict(format(
        "{} is empty on {} and has files on {}: to use those, set the label shoal.data-nodes", what,
        from, to));
  }
  if (!flag_at(source, "Exists")) return StorageChoice();
  if (flag_at(target, "IsMountPoint")) {
    return conflict(format(
        "{} is a mount point on {}, so a copy cannot take its place: bind a directory below it",
        what, to));
  }
  // Outside the project's directory, the other node's files may belong to anything.
  if (is_path && flag_at(target, "HasFiles") && !storage.in_directory() &&
      !flag_at(target, "Known")) {
    return conflict(format(
        "{} has other files in {}: rename that path there, or choose another node", to, what));
  }
  SHOAL_TRY(check_space(source, target, what, to));
  return StorageChoice{true};
}

}  // namespace shoal::cli::moves
