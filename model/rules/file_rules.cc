#include "model/rules/file_rules.h"

#include <algorithm>
#include <set>

#include "base/types/strings.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr uint32_t kHighestMode = 07777;

bool is_alnum(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool is_file_name(std::string_view name) {
  return !name.empty() && name.size() <= kMaxFileName && is_alnum(name.front()) &&
         is_alnum(name.back()) && std::all_of(name.begin(), name.end(), [](char c) {
           return is_alnum(c) || c == '_' || c == '.' || c == '-';
         });
}

// "/etc/app/key": no empty name in it, none that leads elsewhere.
bool is_target(std::string_view path) {
  if (path.size() < 2 || path.size() > kMaxTarget || path.front() != '/') return false;
  if (std::any_of(path.begin(), path.end(), [](unsigned char c) { return c < ' '; })) return false;
  for (const std::string_view name : split(path.substr(1), '/')) {
    if (name.empty() || name == "." || name == "..") return false;
  }
  return true;
}

}  // namespace

Status check_file(const TaskFile& file) {
  const std::string noun = noun_of(file.kind);
  if (!is_file_name(file.name)) {
    return invalid_argument("invalid " + noun + " name \"" + printable(file.name) +
                            "\": expected 1 to 64 letters, digits, \"_\", \".\" and \"-\", "
                            "starting and ending with a letter or digit");
  }
  SHOAL_TRY(check_labels(noun + " labels", file.labels));
  const size_t most = file.kind == FileKind::kSecret ? kMaxSecret : kMaxConfig;
  if (!file.data.empty() && file.data.size() <= most) return ok_status();
  return invalid_argument(noun + " \"" + file.name + "\" has " + std::to_string(file.data.size()) +
                          " bytes: expected 1 to " + std::to_string(most) + " bytes");
}

Status check_file_uses(const std::vector<FileUse>& uses) {
  if (uses.size() > kMostFileUses) {
    return invalid_argument("a service can have at most " + std::to_string(kMostFileUses) +
                            " secrets and configs");
  }
  std::set<std::string> targets;
  for (const FileUse& use : uses) {
    const std::string name = std::string(noun_of(use.kind)) + " \"" + printable(use.name) + "\"";
    if (!is_target(use.target)) {
      return invalid_argument("invalid target \"" + printable(use.target) + "\" for " + name +
                              ": expected a file path without \".\" or \"..\"");
    }
    if (use.mode > kHighestMode) {
      return invalid_argument("invalid mode for " + name +
                              ": expected four octal digits, such as 0440");
    }
    if (targets.insert(use.target).second) continue;
    return invalid_argument("two secrets or configs have the same target " + printable(use.target) +
                            ": change one target, or remove one (--secret-rm, --config-rm)");
  }
  return ok_status();
}

std::string absolute_target(FileKind kind, const std::string& target) {
  if (target.starts_with('/')) return target;
  return (kind == FileKind::kSecret ? "/run/secrets/" : "/") + target;
}

Result<gotemplate::Template> parse_file_template(const TaskFile& file) {
  if (file.template_driver != kGoTemplateDriver) {
    return invalid_argument("unknown template driver \"" + printable(file.template_driver) +
                            "\": expected " + kGoTemplateDriver);
  }
  auto parsed = gotemplate::Template::parse(file.data, gotemplate::Dialect::kFile);
  if (parsed) return parsed;
  const std::string name = "\"" + printable(file.name) + "\"";
  if (file.kind == FileKind::kConfig) return parsed.error().wrap("config " + name);
  return invalid_argument(
      "secret " + name +
      " is not a valid template; the reason is not shown, because it would "
      "quote the secret: check each \"{{\", and write a literal one as {{\"{{\"}}");
}

}  // namespace shoal::manager
