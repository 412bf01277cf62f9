#include "api/view/image_view.h"

#include <algorithm>
#include <set>

#include "api/view/container_view.h"
#include "api/view/values.h"
#include "base/runtime/until.h"
#include "model/settings/container_json.h"
#include "model/settings/json_input.h"

namespace shoal::cli {
namespace {

constexpr int64_t kNanosecondsPerSecond = 1'000'000'000;
constexpr char kGoZeroTime[] = "0001-01-01T00:00:00Z";

// Returns the image's own settings, with the zero values that Docker adds for those that it lacks.
Value image_settings(const JsonInput& settings) {
  const Value::Object defaults = {
      {"Hostname", ""},       {"Domainname", ""},      {"User", ""},
      {"AttachStdin", false}, {"AttachStdout", false}, {"AttachStderr", false},
      {"Tty", false},         {"OpenStdin", false},    {"StdinOnce", false},
      {"Env", Value()},       {"Cmd", Value()},        {"Image", ""},
      {"Volumes", Value()},   {"WorkingDir", ""},      {"Entrypoint", Value()},
      {"OnBuild", Value()},   {"Labels", Value()}};
  Value out = Value::object({});
  for (const auto& [key, zero] : defaults) {
    out.set(key, settings[key].present() ? settings[key].value() : zero);
  }
  for (const char* key :
       {"ExposedPorts", "Healthcheck", "ArgsEscaped", "StopSignal", "StopTimeout", "Shell"}) {
    if (settings[key].present()) out.set(key, settings[key].value());
  }
  return out;
}

Result<JsonInput> parse_stored_config(const images::ImageDetails& image) {
  Result<JsonInput> config = JsonInput::parse(image.config());
  if (config) return config;
  return data_loss("cannot read the image's configuration: " + config.error().message);
}

// Docker writes a set as an object whose members are empty objects.
Value set_value(const google::protobuf::RepeatedPtrField<std::string>& items) {
  Value out = Value::object({});
  for (const std::string& item : items) out.set(item, Value::object({}));
  return out;
}

Value image_config(const resources::ImageDescription& image) {
  Value config = Value::object({{"User", image.user()},
                                {"ExposedPorts", set_value(image.exposed_ports())},
                                {"Env", list_value(image.env())},
                                {"Cmd", list_value(image.command())},
                                {"Volumes", set_value(image.volumes())},
                                {"WorkingDir", image.working_dir()},
                                {"Entrypoint", list_value(image.entrypoint())},
                                {"Labels", map_value(image.labels())},
                                {"StopSignal", image.stop_signal()}});
  if (image.has_health()) config.set("Healthcheck", settings::health_value(image.health()));
  return config;
}

}  // namespace

Value image_list_entry(const images::ImageSummary& image, int api_version, ImageCounts counts) {
  Value tags = list_value(image.tags());
  Value digests = list_value(image.digests());
  if (api_version < 43 && image.tags().empty() && image.digests().empty()) {
    tags.push("<none>:<none>");
    digests.push("<none>@<none>");
  }
  Value entry =
      Value::object({{"Containers", counts.containers ? Value(image.containers()) : Value(-1)},
                     {"Created", image.created_at() / kNanosecondsPerSecond},
                     {"Id", image.id()},
                     {"Labels", map_or_null(image.labels())},
                     {"ParentId", ""},
                     {"RepoDigests", std::move(digests)},
                     {"RepoTags", std::move(tags)},
                     {"SharedSize", counts.shared_size ? Value(image.shared_bytes()) : Value(-1)},
                     {"Size", image.bytes()}});
  if (api_version < 44) entry.set("VirtualSize", image.bytes());
  return entry;
}

Result<Value> image_inspect_document(const images::ImageDetails& image, int api_version) {
  const images::ImageSummary& summary = image.summary();
  const JsonInput config = SHOAL_TRY(parse_stored_config(image));
  std::string comment = config["comment"].string();
  if (const auto history = config["history"].items(); comment.empty() && !history.empty()) {
    comment = history.back()["comment"].string();
  }
  Value layers = Value::array();
  for (const auto& layer : summary.layers()) layers.push(layer.diff_id());
  const std::string created = config["created"].string();
  const std::string os = config["os"].string();
  const int64_t tagged = summary.tagged_at();
  Value document = Value::object(
      {{"Id", summary.id()},
       {"RepoTags", list_value(summary.tags())},
       {"RepoDigests", list_value(summary.digests())},
       {"Parent", ""},
       {"Comment", comment},
       {"Created", created.empty() ? kGoZeroTime : created},
       {"DockerVersion", config["docker_version"].string()},
       {"Author", config["author"].string()},
       {"Config", image_settings(config["config"])},
       {"Architecture", config["architecture"].string()},
       {"Os", os.empty() ? "linux" : os},
       {"Size", summary.bytes()},
       {"GraphDriver", Value::object({{"Data", Value()}, {"Name", "overlayfs"}})},
       {"RootFS", Value::object({{"Type", "layers"}, {"Layers", std::move(layers)}})},
       {"Metadata",
        Value::object({{"LastTagTime", tagged == 0 ? kGoZeroTime : to_rfc3339({tagged})}})}});
  if (config["variant"].has_value()) document.set("Variant", config["variant"].string());
  if (api_version < 44) document.set("VirtualSize", summary.bytes());
  if (api_version < 45) {
    document.set("Container", config["container"].string());
    document.set("ContainerConfig", image_settings(config["container_config"]));
  }
  return document;
}

Result<Value> image_history_document(const images::ImageDetails& image) {
  const images::ImageSummary& summary = image.summary();
  const std::vector<JsonInput> history = SHOAL_TRY(parse_stored_config(image))["history"].items();
  Value::Array steps;  // oldest first
  int layer = 0;
  const auto add_step = [&](const JsonInput* step) {
    const auto text = [step](const char* key) { return step ? (*step)[key].string() : ""; };
    const bool has_layer =
        layer < summary.layers_size() && (step == nullptr || !(*step)["empty_layer"].boolean());
    const auto created = parse_until(text("created"), {});
    steps.push_back(
        Value::object({{"Comment", text("comment")},
                       {"Created", created ? created->nanoseconds / kNanosecondsPerSecond : 0},
                       {"CreatedBy", text("created_by")},
                       {"Size", has_layer ? summary.layers(layer++).bytes() : 0}}));
  };
  for (const JsonInput& step : history) add_step(&step);
  // An image need not describe its layers.
  while (layer < summary.layers_size()) add_step(nullptr);
  std::ranges::reverse(steps);
  for (Value& step : steps) {
    const bool newest = &step == &steps.front();
    step.set("Id", newest ? summary.id() : "<missing>");
    step.set("Tags", newest && !summary.tags().empty() ? list_value(summary.tags()) : Value());
  }
  return Value::array(std::move(steps));
}

void add_removal_items(const containers::RemoveImageResponse& removal, Value& items) {
  for (const std::string& name : removal.untagged())
    items.push(Value::object({{"Untagged", name}}));
  for (const std::string& id : removal.deleted()) items.push(Value::object({{"Deleted", id}}));
}

Value distribution_document(const images::ResolvedImage& image) {
  Value platforms = Value::array();
  for (const auto& each : image.platforms()) {
    Value platform = Value::object({{"architecture", each.architecture()}, {"os", each.os()}});
    if (!each.variant().empty()) platform.set("variant", each.variant());
    platforms.push(std::move(platform));
  }
  Value descriptor = Value::object(
      {{"mediaType", image.media_type()}, {"digest", image.digest()}, {"size", image.bytes()}});
  return Value::object(
      {{"Descriptor", std::move(descriptor)}, {"Platforms", std::move(platforms)}});
}

Value image_row(const containers::Image& image, WallTime now, bool full) {
  const size_t at = image.name().find('@');
  const size_t colon = image.name().rfind(':', at);
  const bool named = image.name() != image.id();
  const bool tagged = named && colon != image.name().npos && image.name().find('/', colon) >= at;
  const std::string id = image.id().substr(std::min<size_t>(7, image.id().size()));
  return Value::object(
      {{"Repository", named ? image.name().substr(0, tagged ? colon : at) : "<none>"},
       {"Tag", tagged ? image.name().substr(colon + 1, at - colon - 1) : "<none>"},
       {"ID", full ? image.id() : shown_id(id, false)},
       {"Digest", image.digest()},
       {"CreatedAt", to_rfc3339({image.created_at()})},
       {"CreatedSince", rough_duration(now - WallTime{image.created_at()}) + " ago"},
       {"Size", rough_size(image.bytes())}});
}

Value image_document(const resources::ImageDescription& image) {
  Value tags = Value::array();
  Value digests = Value::array();
  std::set<std::string> seen;
  for (const containers::Image& name : image.names()) {
    if (name.name() == name.id()) continue;
    const Value row = image_row(name, {}, true);
    if (row.find("Tag")->text() != "<none>") tags.push(name.name());
    const std::string digest = row.find("Repository")->text() + "@" + name.digest();
    if (seen.insert(digest).second) digests.push(digest);
  }
  const std::string& platform = image.image().platform();
  const size_t variant = platform.find('/', platform.find('/') + 1);
  return Value::object(
      {{"Id", image.image().id()},
       {"RepoTags", std::move(tags)},
       {"RepoDigests", std::move(digests)},
       {"Created", to_rfc3339({image.image().created_at()})},
       {"Config", image_config(image)},
       {"Architecture", image.architecture()},
       {"Variant", variant == std::string::npos ? "" : platform.substr(variant + 1)},
       {"Os", image.os()},
       {"Size", image.image().bytes()},
       {"RootFS", Value::object({{"Type", "layers"}, {"Layers", list_value(image.layers())}})}});
}

}  // namespace shoal::cli
