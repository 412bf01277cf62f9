#include "model/settings/extensions.h"

#include "model/settings/container_table.h"
#include "model/settings/spec_schema.h"

namespace shoal::settings {
namespace {

// Docker 25 added these members.
constexpr int kNewerPrivilegesApiVersion = 44;
constexpr std::string_view kNewerPrivileges[] = {
    "TaskTemplate.ContainerSpec.Privileges.Seccomp",
    "TaskTemplate.ContainerSpec.Privileges.AppArmor",
    "TaskTemplate.ContainerSpec.Privileges.NoNewPrivileges"};

std::vector<std::string_view> extension_paths() {
  std::vector<std::string_view> paths;
  for (const Setting& row : container_rows()) {
    if (row.extension) paths.push_back(row.path(Form::kService));
  }
  return paths;
}

}  // namespace

std::vector<std::string> extensions_in(Value spec) {
  std::vector<std::string> names;
  for (const std::string_view path : extension_paths()) {
    const Value* const value = value_at(spec, path);
    if (value != nullptr && !is_zero(*value)) names.emplace_back(path.substr(path.rfind('.') + 1));
  }
  return names;
}

void keep_omitted_extensions(const JsonInput& body, int api_version, Value stored, Value& sent) {
  std::vector<std::string_view> paths = extension_paths();
  if (api_version < kNewerPrivilegesApiVersion) {
    paths.insert(paths.end(), std::begin(kNewerPrivileges), std::end(kNewerPrivileges));
  }
  bool changed = false;
  for (const std::string_view path : paths) {
    Value* const value = value_at(stored, path);
    if (value == nullptr || is_zero(*value) || input_at(body, path).present()) continue;
    put_at(sent, path, std::move(*value));
    changed = true;
  }
  if (changed) sent = normalize_spec(sent).spec;
}

}  // namespace shoal::settings
