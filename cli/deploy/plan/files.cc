// Translates secrets and configs, and the small read-only binds that become secrets.
#include <algorithm>
#include <array>

#include "base/codec/option_text.h"
#include "base/types/format.h"
#include "cli/deploy/plan/draft.h"
#include "model/container/project.h"
#include "model/rules/file_rules.h"

namespace shoal::cli::deploy {
namespace {

constexpr uint32_t kDefaultMode = 0444;

// The host keeps changing the files in these directories, so a copy would soon be wrong.
bool is_live_file(const std::string& path) {
  static constexpr std::array kDirectories = {"/proc", "/sys",     "/dev",
                                              "/run",  "/var/run", "/var/log"};
  return std::ranges::any_of(kDirectories, [&](const char* each) { return is_below(path, each); });
}

void for_each_bind(const Project& project, const std::function<void(const Value&)>& visit) {
  for (const auto& [key, service] : members_at(project.model, "services")) {
    for (const Value& item : items_at(service, "volumes")) {
      if (text_at(item, "type") == "bind") visit(item);
    }
  }
}

bool is_written_by_project(const Project& project, const std::string& path) {
  bool written = false;
  for_each_bind(project, [&](const Value& bind) {
    written = written || (!flag_at(bind, "read_only") && is_below(path, text_at(bind, "source")));
  });
  return written;
}

Result<std::string> file_content(const Facts& facts, const Value& definition) {
  if (const std::string path = text_at(definition, "file"); !path.empty()) {
    return SHOAL_TRY(Result<HostFile>(facts.host_files.at(path))).data;
  }
  const std::string variable = text_at(definition, "environment");
  if (variable.empty()) return text_at(definition, "content");
  const auto found = facts.variables.find(variable);
  if (found != facts.variables.end()) return found->second;
  return not_found("the variable " + variable + " is not set; export it, or add it to .env");
}

Status add_file(Draft& draft, const FileName& name, const Value& definition, std::string data) {
  const std::string driver = text_at(definition, "template_driver");
  const manager::TaskFile checked{.kind = name.first->kind, .name = name.second, .data = data};
  Value spec = Value::object({{"Name", name.second}, {"Labels", at(definition, "labels")}});
  put_entry(spec, "Labels", kStackLabel, draft.stack.name);
  put_entry(spec, "Labels", "shoal.update", "rolling");
  if (!driver.empty()) put(spec, "Templating.Name", driver);
  draft.stack.files[name] = {std::move(spec), std::move(data)};
  SHOAL_TRY(manager::check_file(checked));

  const auto stored = draft.facts.files.find(name);
  if (stored == draft.facts.files.end()) return ok_status();
  if (stack_of(at(stored->second, "Spec.Labels")) != draft.stack.name) {
    return conflict(name.second +
                    " exists outside this stack; declare it as external, or rename it");
  }
  if (text_at(stored->second, "Spec.Templating.Name") == driver) return ok_status();
  return conflict("the template driver of " + name.second + " cannot change; give it another name");
}

Status define_file(Draft& draft, const FileName& name, const Value& definition) {
  if (!is_external(definition)) {
    return add_file(draft, name, definition, SHOAL_TRY(file_content(draft.facts, definition)));
  }
  draft.stack.files[name] = {};
  if (draft.facts.files.contains(name)) return ok_status();
  return not_found(
      format("the external {} does not exist; create it with `shoal {} create {} FILE`",
             name.first->noun, name.first->noun, name.second));
}

void use_file(Draft& draft, const FileName& name, Value file) {
  draft.append(name.first->uses,
               Value::object({{"File", std::move(file)}, {name.first->name_key, name.second}}));
}

// Compose prints the mode as an octal string. Its early versions print a number.
Result<uint32_t> mode_of(const Value& use) {
  const Value& mode = at(use, "mode");
  if (mode.is_null()) return kDefaultMode;
  return parse_unsigned("mode", mode.text(), mode.as<std::string>() == nullptr ? 10 : 8);
}

std::string target_of_use(const Value& use) {
  return text_at(use, text_at(use, "target").empty() ? "source" : "target");
}

// Compose binds a file, which may therefore be empty, large or a directory.
bool must_be_bound(const Draft& draft, const FileKind& kind, const Value& definition) {
  const auto found = draft.facts.host_files.find(text_at(definition, "file"));
  if (found == draft.facts.host_files.end() || is_external(definition) ||
      !text_at(definition, "template_driver").empty()) {
    return false;
  }
  const Result<HostFile>& file = found->second;
  if (!file) return file.error().code == ErrorClass::kInvalidArgument;
  return file->data.empty() || (&kind == &kSecret && file->data.size() > manager::kMaxSecret);
}

// 0.4.0 has let every user read a file, and the service may have come to rely on that.
bool would_lose_access(const Draft& draft, const FileName& name, const HostFile& file) {
  if (draft.deployed == nullptr || (file.mode & kDefaultMode) == kDefaultMode) return false;
  const Value* const use = find_item(items_at(draft.deployed->spec(), name.first->uses),
                                     name.first->name_key, name.second);
  return use != nullptr && number_at(*use, "File.Mode") == kDefaultMode;
}

Value with_access_of(const HostFile& file, const std::string& target) {
  return Value::object({{"Name", target},
                        {"UID", std::to_string(file.uid)},
                        {"GID", std::to_string(file.gid)},
                        {"Mode", file.mode}});
}

void translate_file_use(Draft& draft, const FileKind& kind, const Value& use) {
  const std::string key = text_at(use, "source");
  const Value& definition = draft.project.entry(kind.section, key);
  if (must_be_bound(draft, kind, definition)) return;
  const FileName name{&kind, draft.project.name_of(kind.section, key)};
  if (const Status defined = define_file(draft, name, definition); !defined) {
    draft.stack.refusals.insert(format("{}.{}: {}", kind.section, key, defined.error().message));
  }
  std::set<std::string>& caveats = draft.service.caveats;
  const auto file = draft.facts.host_files.find(text_at(definition, "file"));
  const auto is_given = [&use](const char* member) { return !at(use, member).is_null(); };
  if (file == draft.facts.host_files.end()) {
    const bool is_inline = !is_external(definition);
    if (is_inline) caveats.insert(format("{}: they are read-only", kind.section));
    // With either setting, Compose gives the file to the container's user if there is one.
    if (is_inline && (is_given("uid") || is_given("gid"))) {
      caveats.insert(
          format("{}: uid and gid apply even if the container has a user", kind.section));
    }
  } else if (std::ranges::any_of(std::array{"uid", "gid", "mode"}, is_given)) {
    caveats.insert(format("{}: uid, gid and mode apply to a file too", kind.section));
  } else if (file->second && !draft.keeps_released_rules &&
             !would_lose_access(draft, name, *file->second)) {
    return use_file(draft, name, with_access_of(*file->second, target_of_use(use)));
  }
  const Result<uint32_t> mode = mode_of(use);
  if (!mode) return draft.refuse(kind.section, mode.error().message);
  const auto id = [&use](const char* member) {
    return text_at(use, member).empty() ? "0" : text_at(use, member);
  };
  use_file(
      draft, name,
      Value::object(
          {{"Name", target_of_use(use)}, {"UID", id("uid")}, {"GID", id("gid")}, {"Mode", *mode}}));
}

}  // namespace

std::set<std::string> files_to_read(const Project& project) {
  std::set<std::string> paths;
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const auto& [key, file] : members_at(project.model, kind->section)) {
      paths.insert(text_at(file, "file"));
    }
  }
  for_each_bind(project, [&](const Value& bind) {
    const std::string path = text_at(bind, "source");
    if (!is_live_file(path) && !is_on_every_host(path) && !is_written_by_project(project, path)) {
      paths.insert(path);
    }
  });
  for (const auto& [key, service] : members_at(project.model, "services")) {
    for (const std::string& option : texts_at(service, "security_opt")) {
      if (option.starts_with("seccomp=") || option.starts_with("seccomp:")) {
        paths.insert(option.substr(option.find_first_of("=:") + 1));
      }
    }
  }
  for (const char* word : {"", "unconfined", "builtin"}) paths.erase(word);
  return paths;
}

std::set<std::string> variables_to_read(const Project& project) {
  std::set<std::string> names;
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const auto& [key, file] : members_at(project.model, kind->section)) {
      names.insert(text_at(file, "environment"));
    }
  }
  names.erase("");
  return names;
}

bool mount_as_secret(Draft& draft, const std::string& path, const std::string& target) {
  const auto found = draft.facts.host_files.find(path);
  if (found == draft.facts.host_files.end() || !found->second) return false;
  const HostFile& file = *found->second;
  // An agent on every node, for example, reads each node's own /etc/hostname.
  const bool of_each_node = draft.is_global() && is_below(path, "/etc");
  if (file.data.empty() || file.data.size() > manager::kMaxSecret || of_each_node ||
      is_live_file(path) || is_written_by_project(draft.project, path)) {
    return false;
  }
  const FileName name{&kSecret, name_for_path(draft.service.name, target)};
  if (const Status added = add_file(draft, name, {}, file.data); !added) {
    draft.refuse("volumes", added.error().message);
  }
  use_file(draft, name, with_access_of(file, target));
  draft.service.decisions.push_back("gets a copy of " + path + ", as a secret");
  return true;
}

Value::Array files_to_bind(const Draft& draft) {
  Value::Array items;
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const Value& use : items_at(draft.source, kind->section)) {
      const Value& definition = draft.project.entry(kind->section, text_at(use, "source"));
      if (!must_be_bound(draft, *kind, definition)) continue;
      items.push_back(
          Value::object({{"type", "bind"},
                         {"source", at(definition, "file")},
                         {"target", manager::absolute_target(kind->kind, target_of_use(use))},
                         {"read_only", true}}));
    }
  }
  return items;
}

void translate_files(Draft& draft) {
  for (const FileKind* kind : {&kSecret, &kConfig}) {
    for (const Value& use : items_at(draft.source, kind->section)) {
      translate_file_use(draft, *kind, use);
    }
  }
}

}  // namespace shoal::cli::deploy
