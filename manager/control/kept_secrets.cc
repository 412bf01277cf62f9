#include "manager/control/kept_secrets.h"

#include <algorithm>

#include "base/types/format.h"

namespace shoal::manager::control {
namespace {

// A secret is often replaced by one with another name, which then has the same target.
const FileUse* present_use_of(const FileUse& use, const TaskSpec& present) {
  const FileUse* same_file = nullptr;
  for (const FileUse& each : present.files) {
    if (each.kind != FileKind::kSecret) continue;
    if (each.target == use.target) return &each;
    if (each.file == use.file) same_file = &each;
  }
  return same_file;
}

RollbackChoice with_present_secrets(const Store& store, const Service& service, bool to_earlier) {
  RollbackChoice out{service.rollback_target(to_earlier).value_or(service.spec), to_earlier};
  for (FileUse& use : out.spec.task.files) {
    if (use.kind != FileKind::kSecret) continue;
    const FileUse before = use;
    if (const FileUse* present = present_use_of(use, service.spec.task)) {
      use.file = present->file;
      use.name = present->name;
      use.data_version = present->data_version;
      use.templated = present->templated;
    } else if (const TaskFile* file = store.file(use.file)) {
      use.data_version = file->data_version;
    }
    if (use == before) continue;
    out.warnings.push_back(format(
        "secret \"{}\" is newer than that configuration, and stays (see --old-secrets)", use.name));
  }
  return out;
}

// The order of the files and the spelling of a Docker client change no task.
bool is_same_configuration(ServiceSpec one, const ServiceSpec& other) {
  if (!std::ranges::is_permutation(one.task.files, other.task.files)) return false;
  one.task.files = other.task.files;
  one.docker_form = other.docker_form;
  return one == other;
}

}  // namespace

Result<RollbackChoice> rollback_with_secrets(const Store& store, const Service& service,
                                             bool to_earlier) {
  RollbackChoice out = with_present_secrets(store, service, to_earlier);
  if (out.warnings.empty() || !is_same_configuration(out.spec, service.spec)) return out;
  // Only `secret update` sets spec_version_before_files.
  if (!to_earlier && service.earlier && service.spec_version_before_files != 0) {
    out = with_present_secrets(store, service, true);
    if (!is_same_configuration(out.spec, service.spec)) {
      out.warnings.push_back(
          format("the last change of service \"{}\" only updated secrets, so this undoes the "
                 "release before it",
                 service.spec.name));
      return out;
    }
  }
  return conflict(
      format("nothing to roll back: service \"{}\" differs from that configuration only in its "
             "secrets, which a rollback keeps. To restore the old secrets, run `shoal service "
             "rollback --old-secrets {}{}`",
             service.spec.name, to_earlier ? "--earlier " : "", service.spec.name));
}

}  // namespace shoal::manager::control
