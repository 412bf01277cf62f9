#include "containers/oci/image_config.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <ranges>

#include "base/codec/json.h"
#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/types/strings.h"
#include "containers/oci/dockerfile.h"
#include "containers/oci/image_limits.h"
#include "containers/oci/image_platform.h"

namespace shoal::worker {
namespace {

namespace json = boost::json;

constexpr size_t kMostLayers = 128;

std::string text_of(const json::object& object, std::string_view name) {
  const json::value* value = find_json(object, name);
  return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

int64_t number_of(const json::object& object, std::string_view name) {
  const json::value* value = find_json(object, name);
  return value != nullptr && value->is_int64() ? value->get_int64() : 0;
}

std::vector<std::string> texts_of(const json::object& object, std::string_view name) {
  std::vector<std::string> out;
  const json::value* value = find_json(object, name);
  if (value == nullptr || !value->is_array()) return out;
  for (const json::value& each : value->get_array()) {
    if (each.is_string()) out.emplace_back(each.get_string());
  }
  return out;
}

std::vector<std::string> keys_of(const json::object& object, std::string_view name) {
  std::vector<std::string> out;
  const json::value* value = find_json(object, name);
  if (value == nullptr || !value->is_object()) return out;
  for (const auto& item : value->get_object()) out.emplace_back(item.key());
  return out;
}

Error not_a(const char* what) { return invalid_argument(std::string("invalid OCI image ") + what); }

Result<json::object> document(std::string_view text, const char* what) {
  auto value = parse_json(text);
  if (!value || !value->is_object()) return not_a(what);
  return std::move(value->get_object());
}

Result<Blob> blob_of(const json::value* value, const char* what) {
  if (value == nullptr || !value->is_object()) return not_a(what);
  const json::object& object = value->get_object();
  const Blob out{text_of(object, "mediaType"), text_of(object, "digest"),
                 number_of(object, "size")};
  if (!is_sha256(out.digest) || out.size < 0) return not_a(what);
  return out;
}

Result<std::vector<Blob>> blobs_of(const json::object& object, const char* name, const char* what) {
  const json::value* value = find_json(object, name);
  // Go writes an empty list as null.
  if (object.contains(name) && object.at(name).is_null()) return std::vector<Blob>();
  if (value == nullptr || !value->is_array()) return not_a(what);
  std::vector<Blob> out;
  for (const json::value& each : value->get_array()) out.push_back(SHOAL_TRY(blob_of(&each, what)));
  return out;
}

json::object object_of(const Blob& blob) {
  return {{"mediaType", blob.type}, {"digest", blob.digest}, {"size", blob.size}};
}

json::array array_of(const std::vector<std::string>& texts) {
  json::array out;
  for (const std::string& each : texts) out.emplace_back(each);
  return out;
}

json::object set_of(const std::vector<std::string>& texts) {
  json::object out;
  for (const std::string& each : texts) out[each] = json::object();
  return out;
}

ImageHealth health_of(const json::object& config) {
  const json::value* value = find_json(config, "Healthcheck");
  if (value == nullptr || !value->is_object()) return {};
  const json::object& health = value->get_object();
  return {
      .test = texts_of(health, "Test"),
      .interval = number_of(health, "Interval"),
      .timeout = number_of(health, "Timeout"),
      .start_period = number_of(health, "StartPeriod"),
      .retries = static_cast<uint32_t>(std::clamp<int64_t>(number_of(health, "Retries"), 0, 1000)),
      .start_interval = number_of(health, "StartInterval")};
}

// A JSON array as it is; else a line for the shell.
std::vector<std::string> words_of(std::string_view text) {
  const auto value = parse_json(text);
  if (!value || !value->is_array()) return {"/bin/sh", "-c", std::string(text)};
  std::vector<std::string> out;
  for (const json::value& each : value->get_array()) {
    if (each.is_string()) out.emplace_back(each.get_string());
  }
  return out;
}

std::string variable_name(const std::string& entry) { return entry.substr(0, entry.find('=')); }

// A variable that exists keeps its position.
void set_variables(std::vector<std::string>& env, const std::vector<std::string>& entries) {
  std::map<std::string, const std::string*> pending;
  for (const std::string& entry : entries) pending[variable_name(entry)] = &entry;
  for (std::string& entry : env) {
    if (const auto found = pending.extract(variable_name(entry))) entry = *found.mapped();
  }
  for (const std::string& entry : entries) {
    if (const auto found = pending.extract(variable_name(entry))) env.push_back(*found.mapped());
  }
}

// Splits the value of a change, in which the image's environment is expanded.
Result<std::vector<std::string>> change_words(const ImageConfig& config, std::string_view text) {
  BuildVariables variables;
  if (text.find('$') == text.npos) return dockerfile_words(text, variables);
  for (const std::string& entry : config.env) {
    const size_t equals = entry.find('=');
    if (equals != entry.npos) variables[entry.substr(0, equals)] = entry.substr(equals + 1);
  }
  return dockerfile_words(text, variables);
}

// Text that is not a list of KEY=VALUE is one pair, whose value is taken as it is.
Result<std::vector<std::string>> change_pairs(const ImageConfig& config, std::string_view text,
                                              const std::string& as_one_pair) {
  const auto words = change_words(config, text);
  // If the text is valid without variables, their values have exceeded a limit.
  if (!words && change_words({}, text)) return words.error();
  const auto is_pair = [](const std::string& word) { return word.find('=') != word.npos; };
  return words && std::ranges::all_of(*words, is_pair) ? *words : std::vector{as_one_pair};
}

json::object& object_at(json::value& value) {
  return value.is_object() ? value.get_object() : value.emplace_object();
}

json::array& array_at(json::value& value) {
  return value.is_array() ? value.get_array() : value.emplace_array();
}

// As in Docker, variables, labels, ports and volumes are added, and other settings replaced.
void merge_config(const json::object& from, json::object& to) {
  if (!texts_of(from, "Entrypoint").empty()) to.erase("Cmd");
  for (const char* key : {"Cmd", "Entrypoint", "Healthcheck", "StopSignal", "User", "WorkingDir"}) {
    const json::value* value = find_json(from, key);
    if (value != nullptr && *value != json::string() && *value != json::array()) to[key] = *value;
  }
  for (const char* key : {"ExposedPorts", "Labels", "Volumes"}) {
    for (const std::string& name : keys_of(from, key)) {
      object_at(to[key])[name] = from.at(key).at(name);
    }
  }
  std::vector<std::string> env = texts_of(to, "Env");
  set_variables(env, texts_of(from, "Env"));
  to["Env"] = array_of(env);
}

}  // namespace

bool is_sha256(std::string_view digest) {
  constexpr std::string_view kPrefix = "sha256:";
  return digest.starts_with(kPrefix) && digest.size() == kPrefix.size() + 64 &&
         digest.find_first_not_of("0123456789abcdef", kPrefix.size()) == digest.npos;
}

std::string digest_of(std::string_view text) {
  return "sha256:" + to_hex(crypto::sha256(as_bytes(text)));
}

std::string platform_word(std::string word) {
  constexpr size_t kMaxPlatformWord = 32;
  word.resize(std::min(word.size(), kMaxPlatformWord));
  std::ranges::replace_if(
      word, [](char c) { return c <= ' ' || c > '~'; }, '?');
  return word;
}

Result<ImageManifest> parse_image_manifest(std::string_view text) {
  const json::object manifest = SHOAL_TRY(document(text, "manifest"));
  ImageManifest out;
  out.config = SHOAL_TRY(blob_of(find_json(manifest, "config"), "manifest"));
  out.layers = SHOAL_TRY(blobs_of(manifest, "layers", "manifest"));
  if (out.layers.size() > kMostLayers) {
    return invalid_argument("the image has " + std::to_string(out.layers.size()) +
                            " layers, but at most " + std::to_string(kMostLayers) +
                            " can be mounted: rebuild it with fewer layers");
  }
  return out;
}

Result<ImageConfig> parse_image_config(std::string_view text) {
  const json::object whole = SHOAL_TRY(document(text, "configuration"));
  ImageConfig out;
  out.created = text_of(whole, "created");
  out.platform = {platform_word(text_of(whole, "os")),
                  platform_word(text_of(whole, "architecture")),
                  platform_word(text_of(whole, "variant"))};
  const json::value* rootfs = find_json(whole, "rootfs");
  if (rootfs == nullptr || !rootfs->is_object()) return not_a("configuration");
  out.diff_ids = texts_of(rootfs->get_object(), "diff_ids");
  if (!std::all_of(out.diff_ids.begin(), out.diff_ids.end(), is_sha256)) {
    return not_a("configuration");
  }
  const json::value* value = find_json(whole, "config");
  if (value == nullptr || !value->is_object()) return out;
  const json::object& config = value->get_object();
  out.entrypoint = texts_of(config, "Entrypoint");
  // ENTRYPOINT [""] clears the entrypoint of the base image.
  if (out.entrypoint.size() == 1 && out.entrypoint.front().empty()) out.entrypoint.clear();
  out.command = texts_of(config, "Cmd");
  out.env = texts_of(config, "Env");
  out.working_dir = text_of(config, "WorkingDir");
  out.user = text_of(config, "User");
  out.stop_signal = text_of(config, "StopSignal");
  out.exposed = keys_of(config, "ExposedPorts");
  out.volumes = keys_of(config, "Volumes");
  for (const std::string& key : keys_of(config, "Labels")) {
    out.labels[key] = text_of(config.at("Labels").get_object(), key);
  }
  out.health = health_of(config);
  return out;
}

Result<ImageDocuments> parse_image_documents(std::string manifest_text, std::string config_text) {
  ImageDocuments out;
  out.manifest = SHOAL_TRY(parse_image_manifest(manifest_text));
  if (digest_of(config_text) != out.manifest.config.digest) {
    return data_loss("the image is damaged: its configuration does not match " +
                     out.manifest.config.digest);
  }
  out.config = SHOAL_TRY(parse_image_config(config_text));
  if (const std::string& os = out.config.platform.os; !os.empty() && os != "linux") {
    return invalid_argument("the image is for another platform: its operating system \"" + os +
                            "\" cannot be used on " + platform_text(host_platform()));
  }
  if (out.config.diff_ids.size() != out.manifest.layers.size()) {
    return invalid_argument("the image's manifest and configuration name different layers");
  }
  out.digest = digest_of(manifest_text);
  out.manifest_text = std::move(manifest_text);
  out.config_text = std::move(config_text);
  return out;
}

std::string blob_path(const std::string& digest) {
  return "blobs/sha256/" + digest.substr(digest.find(':') + 1);
}

std::vector<std::string> chain_ids(const std::vector<std::string>& diff_ids) {
  std::vector<std::string> out;
  for (const std::string& diff : diff_ids) {
    out.push_back(out.empty() ? diff : digest_of(out.back() + " " + diff));
  }
  return out;
}

Status apply_change(ImageConfig& config, std::string_view line) {
  const size_t blank = line.find(' ');
  const std::string word = to_uppercase(line.substr(0, blank));
  std::string_view rest = blank == line.npos ? "" : line.substr(blank + 1);
  rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
  std::string text(rest);
  // The older form is ENV KEY VALUE.
  if (const size_t end = text.find_first_of(" ="); word == "ENV" && end != text.npos) {
    text[end] = '=';
  }
  const size_t equals = text.find('=');
  if (text.empty() || ((word == "ENV" || word == "LABEL") && equals == text.npos)) {
    return invalid_argument("incomplete change \"" + std::string(line.substr(0, 64)) +
                            "\": expected an instruction and its value, such as ENV KEY=VALUE");
  }
  if (word == "CMD") {
    config.command = words_of(rest);
  } else if (word == "ENTRYPOINT") {
    config.entrypoint = words_of(rest);
  } else if (word == "ENV") {
    set_variables(config.env, SHOAL_TRY(change_pairs(config, rest, text)));
  } else if (word == "EXPOSE") {
    for (const std::string& port : SHOAL_TRY(change_words(config, text))) {
      config.exposed.push_back(port.find('/') == port.npos ? port + "/tcp" : port);
    }
  } else if (word == "LABEL") {
    for (const std::string& pair : SHOAL_TRY(change_pairs(config, rest, text))) {
      config.labels[variable_name(pair)] = pair.substr(pair.find('=') + 1);
    }
  } else if (word == "STOPSIGNAL") {
    config.stop_signal = text;
  } else if (word == "USER") {
    config.user = text;
  } else if (word == "VOLUME") {
    auto paths = std::ranges::to<std::vector<std::string>>(split_words(text));
    if (const auto list = parse_json(text); list && list->is_array()) paths = words_of(text);
    config.volumes.insert(config.volumes.end(), paths.begin(), paths.end());
  } else if (word == "WORKDIR") {
    const bool extends = !text.starts_with('/') && !config.working_dir.empty();
    if (extends && !config.working_dir.ends_with('/')) config.working_dir += '/';
    config.working_dir = extends ? config.working_dir + text : text;
  } else {
    return invalid_argument("\"" + word.substr(0, 64) +
                            "\" is not a valid change command: expected CMD, ENTRYPOINT, ENV, "
                            "EXPOSE, LABEL, STOPSIGNAL, USER, VOLUME or WORKDIR");
  }
  return ok_status();
}

std::string render_image_config(const ImageConfig& from, const std::string& comment) {
  json::object config;
  if (!from.entrypoint.empty()) config["Entrypoint"] = array_of(from.entrypoint);
  if (!from.command.empty()) config["Cmd"] = array_of(from.command);
  if (!from.env.empty()) config["Env"] = array_of(from.env);
  if (!from.working_dir.empty()) config["WorkingDir"] = from.working_dir;
  if (!from.user.empty()) config["User"] = from.user;
  if (!from.stop_signal.empty()) config["StopSignal"] = from.stop_signal;
  if (!from.exposed.empty()) config["ExposedPorts"] = set_of(from.exposed);
  if (!from.volumes.empty()) config["Volumes"] = set_of(from.volumes);
  json::object labels;
  for (const auto& [key, value] : from.labels) labels[key] = value;
  if (!labels.empty()) config["Labels"] = std::move(labels);
  const ImagePlatform platform = from.platform.os.empty() ? host_platform() : from.platform;
  json::object whole{
      {"architecture", platform.architecture},
      {"os", platform.os},
      {"created", from.created},
      {"config", std::move(config)},
      {"rootfs", json::object{{"type", "layers"}, {"diff_ids", array_of(from.diff_ids)}}}};
  if (!platform.variant.empty()) whole["variant"] = platform.variant;
  if (!comment.empty()) {
    whole["history"].emplace_array().emplace_back(
        json::object{{"created", from.created}, {"comment", comment}});
  }
  return json::serialize(whole);
}

Result<std::string> render_committed_config(std::string_view base, const ImageCommit& commit) {
  json::object whole = SHOAL_TRY(document(base, "configuration"));
  json::object config = object_at(whole["config"]);
  // The first Config is the container's, which has its whole command.
  config.erase("Cmd");
  config.erase("Entrypoint");
  for (const std::string& text : commit.configs) {
    if (!text.empty()) merge_config(SHOAL_TRY(document(text, "configuration")), config);
  }
  whole["config"] = config;
  ImageConfig changed = SHOAL_TRY(parse_image_config(json::serialize(whole)));
  const ImageConfig before = changed;
  changed.command.clear();
  SHOAL_TRY(apply_changes(changed, commit.changes));
  // As in a Dockerfile, a new entrypoint does not inherit the old command.
  if (changed.command.empty() &&
      (changed.entrypoint == before.entrypoint || changed.entrypoint.empty())) {
    changed.command = before.command;
  }
  config.erase("Cmd");
  config.erase("Entrypoint");
  const json::object rendered = SHOAL_TRY(document(render_image_config(changed), "configuration"));
  for (const auto& member : rendered.at("config").get_object())
    config[member.key()] = member.value();
  whole["config"] = std::move(config);
  whole["created"] = commit.created;
  whole["author"] = commit.author;
  json::array& history = array_at(whole["history"]);
  // A history must have an entry for each layer.
  if (history.empty()) history.resize(before.diff_ids.size(), json::object());
  std::string command;
  for (const std::string& word : before.command) command += (command.empty() ? "" : " ") + word;
  history.emplace_back(json::object{{"created", commit.created},
                                    {"created_by", command},
                                    {"author", commit.author},
                                    {"comment", commit.comment}});
  array_at(object_at(whole["rootfs"])["diff_ids"]).emplace_back(commit.diff_id);
  // These describe how the base image was made.
  for (const char* key : {"comment", "container", "container_config", "parent"}) whole.erase(key);
  std::string text = json::serialize(whole);
  SHOAL_TRY(check_config_size(text.size()));
  return text;
}

std::string render_image_manifest(const ImageManifest& manifest) {
  json::array layers;
  for (const Blob& layer : manifest.layers) layers.emplace_back(object_of(layer));
  return json::serialize(json::object{{"schemaVersion", 2},
                                      {"mediaType", kManifestType},
                                      {"config", object_of(manifest.config)},
                                      {"layers", std::move(layers)}});
}

}  // namespace shoal::worker
