#include "api/view/file_view.h"

#include <algorithm>

#include "api/view/container_view.h"
#include "api/view/values.h"
#include "base/codec/text.h"
#include "base/codec/unicode.h"

namespace shoal::cli {
namespace {

WallTime last_update(const services::File& file) {
  return {std::max(file.created_at(), file.updated_at())};
}

}  // namespace

Value docker_file_document(const services::File& file) {
  Value spec = Value::object({{"Name", file.name()}, {"Labels", map_value(file.labels())}});
  if (file.kind() == services::CONFIG && !file.data().empty()) {
    spec.set("Data", to_base64(as_bytes(file.data())));
  }
  if (!file.template_driver().empty()) {
    spec.set("Templating", Value::object({{"Name", file.template_driver()}}));
  }
  Value out = swarm_object(file.id(), file.version(), file.created_at(), file.updated_at());
  out.set("Spec", std::move(spec));
  return out;
}

uint64_t data_version_of(const services::File& file) {
  return std::max<uint64_t>(file.data_version(), 1);
}

Value file_row(const services::File& file, WallTime now) {
  const std::string age = rough_duration(now - WallTime{file.created_at()}) + " ago";
  std::string labels;
  for (const auto& [key, value] :
       std::map<std::string, std::string>(file.labels().begin(), file.labels().end())) {
    labels.append(labels.empty() ? "" : ",").append(key).append("=").append(value);
  }
  return Value::object({{"ID", file.id()},
                        {"Name", file.name()},
                        {"CreatedAt", age},
                        {"UpdatedAt", rough_duration(now - last_update(file)) + " ago"},
                        {"Labels", labels}});
}

std::string file_text(const services::File& file) {
  std::string out = "ID:              " + file.id() + "\nName:            " + file.name() + "\n";
  const std::map<std::string, std::string> labels(file.labels().begin(), file.labels().end());
  for (const auto& [key, value] : labels) {
    out += "Label:           " + escape_line(key) + "=" + escape_line(value) + "\n";
  }
  out += "Created at:      " + to_rfc3339({file.created_at()}) + "\n";
  out += "Updated at:      " + to_rfc3339(last_update(file)) + "\n";
  out += "Data version:    " + std::to_string(data_version_of(file)) + "\n";
  if (!file.template_driver().empty()) out += "Template driver: " + file.template_driver() + "\n";
  if (file.kind() != services::CONFIG) return out;
  return out + "Data:\n" + file.data() + (file.data().ends_with('\n') ? "" : "\n");
}

}  // namespace shoal::cli
