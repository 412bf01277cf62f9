#include "cli/deploy/plan/project.h"

#include <cctype>

#include "model/container/long_names.h"
#include "model/rules/file_rules.h"

namespace shoal::cli::deploy {
namespace {

std::string replaced(std::string_view text, std::string_view from, std::string_view to) {
  std::string out;
  for (size_t found = 0; (found = text.find(from)) != std::string_view::npos;) {
    out.append(text.substr(0, found)).append(to);
    text.remove_prefix(found + from.size());
  }
  return out.append(text);
}

}  // namespace

const Value& Project::entry(std::string_view section, std::string_view key) const {
  static const Value kMissing;
  const Value* const found = at(model, section).find(key);
  return found == nullptr ? kMissing : *found;
}

std::string Project::name_of(std::string_view section, const std::string& key) const {
  std::string full = text_at(entry(section, key), "name");
  if (full.empty()) full = is_external(entry(section, key)) ? key : name + "_" + key;
  if (section == "services" || section == "networks") return short_form_of(full);
  if (section == "volumes" || !is_endpoint_name(full)) return full;
  const bool ends_well = std::isalnum(static_cast<unsigned char>(full.back())) != 0;
  return ends_well && full.size() <= manager::kMaxFileName ? full : abbreviate_name(full);
}

std::string Project::image_of(const std::string& service) const {
  const std::string image = text_at(entry("services", service), "image");
  return image.empty() ? name + "-" + service : image;
}

Result<Project> read_project(std::string_view json, std::string_view version) {
  // Compose doubles every dollar sign of its output, also in keys.
  Result<Value> model = migrate::parse_document(replaced(json, "$$", "$"));
  if (!model) return model.error().wrap("cannot read the output of Compose");
  Project project;
  project.model = std::move(*model);
  project.name = text_at(project.model, "name");
  project.creates_host_paths = !version.starts_with("2.") && !version.starts_with("v2.");
  if (project.name.empty()) {
    return invalid_argument("Compose does not print the project's name: upgrade Compose");
  }
  if (members_at(project.model, "services").empty()) {
    return invalid_argument("project " + project.name +
                            " has no services: add one, or enable its profile with --profile");
  }
  return project;
}

bool is_external(const Value& definition) {
  return flag_at(definition, "external") || !members_at(definition, "external").empty();
}

std::string literal(std::string_view text) {
  // Every brace is quoted, because a single one before an action would become a part of it.
  if (text.find("{{") == std::string_view::npos) return std::string(text);
  return replaced(text, "{", R"({{"{"}})");
}

std::string shortened(std::vector<std::string> texts) {
  constexpr size_t kMaxListed = 6;
  if (texts.size() <= kMaxListed + 1) return listed(texts);
  const size_t more = texts.size() - kMaxListed;
  texts.resize(kMaxListed);
  return listed(texts) + " and " + std::to_string(more) + " more";
}

}  // namespace shoal::cli::deploy
