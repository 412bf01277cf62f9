#include "model/settings/container_json.h"

#include <algorithm>

#include "model/settings/container_table.h"

namespace shoal::settings {
namespace {

// A body may hold thousands of unknown fields, and each warning is a line on the user's terminal.
constexpr size_t kMaxUnreadWarnings = 32;

// Keeps each value that the spec does not reproduce. Most containers have none.
void keep_sent_values(const JsonInput& body, containers::ContainerSpec& spec) {
  const Table& table = container_table();
  for (const Setting& row : table.rows()) {
    if (row.codec->sent == nullptr) continue;
    const Value sent = row.codec->sent(input_at(body, row.json));
    if (sent.is_null()) continue;
    std::string text = sent.json();
    const std::string written =
        row.codec->write({row, table.field_of(row), Form::kContainer, spec}).json();
    if (written == text) continue;
    // The writer may add zero values that Docker omits.
    const Result<JsonInput> again = JsonInput::parse(written);
    if (again && row.codec->sent(*again).json() == text) continue;
    (*spec.mutable_sent_json())[row.json] = std::move(text);
  }
}

// Returns how many words at the start of the container's command line are its entrypoint.
int entrypoint_size(const containers::Container& container) {
  const containers::ContainerSpec& spec = container.spec();
  const int all = container.status().command_size();
  if (!spec.command().empty()) return std::max(0, all - spec.command_size());
  return spec.entrypoint().empty() ? std::min(all, spec.image_entrypoint_size()) : all;
}

// Returns the spec with the values that Docker shows: those of the image, and the defaults.
containers::ContainerSpec shown_spec(const containers::Container& container) {
  const containers::ContainerSpec& own = container.spec();
  containers::ContainerSpec spec = own;
  container_table().apply_defaults(spec);
  const auto& words = container.status().command();
  const auto command = words.begin() + entrypoint_size(container);
  spec.mutable_entrypoint()->Assign(words.begin(), command);
  spec.mutable_command()->Assign(command, words.end());
  // An older version stored only the check with its defaults.
  const bool older = !own.has_configured_health() && !own.health().test().empty();
  *spec.mutable_health() = older ? own.health() : own.configured_health();
  if (own.network_mode().empty() && !own.networks().empty()) {
    *spec.mutable_names() = own.networks(0).spec().names();
  }
  return spec;
}

}  // namespace

uint32_t stop_timeout_of(int64_t seconds) {
  return seconds < 0 || seconds > kNoStopTimeout ? kNoStopTimeout : static_cast<uint32_t>(seconds);
}

Result<containers::ContainerSpec> read_container(const JsonInput& body, Warnings& warnings) {
  if (!body.present()) {
    return invalid_argument("config cannot be empty in order to create a container");
  }
  containers::ContainerSpec spec;
  SHOAL_TRY(container_table().read(Form::kContainer, body, spec, warnings));
  move_names_to_endpoint(spec);
  keep_sent_values(body, spec);
  SHOAL_TRY(body.status());
  warn_of_unread(body, warnings);
  return spec;
}

Value write_container(const containers::Container& container) {
  Value out;
  container_table().write(Form::kContainer, shown_spec(container), out);
  const auto& sent = container.spec().sent_json();
  for (const Setting& row : container_rows()) {
    const auto text = row.json == nullptr || sent.empty() ? sent.end() : sent.find(row.json);
    if (text == sent.end()) continue;
    const Result<JsonInput> value = JsonInput::parse(text->second);
    if (value) put_at(out, row.json, value->value());
  }
  const Value* const own_ports = out.find("ExposedPorts");
  Value ports = own_ports == nullptr ? Value() : *own_ports;
  add_exposed_ports(container.image_ports(), ports);
  if (!is_zero(ports)) put_at(out, "ExposedPorts", std::move(ports));
  return out;
}

void warn_of_unread(const JsonInput& in, Warnings& warnings) {
  const std::vector<std::string> paths = in.unread();
  for (size_t i = 0; i < std::min(paths.size(), kMaxUnreadWarnings); ++i) {
    warnings.push_back(paths[i] + " is not supported and is ignored");
  }
  if (paths.size() <= kMaxUnreadWarnings) return;
  warnings.push_back(std::to_string(paths.size() - kMaxUnreadWarnings) +
                     " more fields are not supported and are ignored");
}

}  // namespace shoal::settings
