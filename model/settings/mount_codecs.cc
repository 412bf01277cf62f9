// The codecs of a container's mounts. Docker lists --volume under Binds, --tmpfs under Tmpfs and
// --mount under Mounts.
#include <set>

#include "base/types/format.h"
#include "model/settings/container_codecs.h"
#include "model/settings/container_json.h"
#include "model/settings/mount_flags.h"
#include "model/spec/mount_rules.h"
#include "model/spec/mount_text.h"

namespace shoal::settings {
namespace {

constexpr uint32_t kMaxFileMode = 07777;

void read_bind_options(const JsonInput& in, containers::Mount& out) {
  out.set_propagation(in["Propagation"].string());
  out.set_make_source(in["CreateMountpoint"].boolean());
  out.set_long_form(out.make_source());
  const bool writable = in["ReadOnlyNonRecursive"].boolean();
  const bool read_only = in["ReadOnlyForceRecursive"].boolean();
  if (writable && read_only) {
    in.reject("ReadOnlyNonRecursive and ReadOnlyForceRecursive cannot both be set");
  }
  if (in["NonRecursive"].boolean()) {
    out.set_bind_recursive("disabled");
  } else if (out.read_only() && (writable || read_only)) {
    out.set_bind_recursive(writable ? "writable" : "readonly");
  }
}

void read_volume_options(const JsonInput& in, containers::Mount& out) {
  out.set_no_copy(in["NoCopy"].boolean());
  out.set_subpath(in["Subpath"].string());
  for (const auto& [key, value] : in["Labels"].string_map()) {
    (*out.mutable_volume_labels())[key] = value;
  }
  out.set_volume_driver(in["DriverConfig"]["Name"].string());
  for (const auto& [key, value] : in["DriverConfig"]["Options"].string_map()) {
    (*out.mutable_volume_options())[key] = value;
  }
}

void read_tmpfs_options(const JsonInput& in, containers::Mount& out) {
  out.set_tmpfs_bytes(in["SizeBytes"].uint64());
  out.set_tmpfs_mode(in["Mode"].uint32() & kMaxFileMode);
  // Each option is [FLAG] or [KEY, VALUE].
  for (const JsonInput& option : in["Options"].items()) {
    std::string text;
    for (const std::string& word : option.strings()) text += (text.empty() ? "" : "=") + word;
    out.add_tmpfs_options(text);
  }
}

void read_mount(const JsonInput& in, containers::Mount& out) {
  out.set_type(in["Type"].string());
  out.set_source(in["Source"].string());
  out.set_target(in["Target"].string());
  out.set_read_only(in["ReadOnly"].boolean());
  in["Consistency"].string();  // On Linux, every mount is fully consistent.
  const auto options = [&](const std::string& key, std::string_view type, const auto& read) {
    if (out.type() == type) return read(in[key], out);
    if (!in[key].has_value()) return;
    in.reject(key + " must not be specified on mount type \"" + out.type().substr(0, 32) + "\"");
  };
  options("BindOptions", "bind", read_bind_options);
  options("VolumeOptions", "volume", read_volume_options);
  options("TmpfsOptions", "tmpfs", read_tmpfs_options);
  if (out.type() == "tmpfs" && !out.source().empty()) {
    in["Source"].reject("a tmpfs mount must not have a source");
  }
}

Value bind_options_value(const containers::Mount& mount) {
  Value out = Value::object({});
  if (!mount.propagation().empty()) out.set("Propagation", mount.propagation());
  if (mount.long_form()) out.set("CreateMountpoint", true);
  if (mount.bind_recursive() == "disabled") out.set("NonRecursive", true);
  if (mount.bind_recursive() == "writable") out.set("ReadOnlyNonRecursive", true);
  if (mount.bind_recursive() == "readonly") out.set("ReadOnlyForceRecursive", true);
  return out;
}

Value volume_options_value(const containers::Mount& mount) {
  Value out = Value::object({});
  if (mount.no_copy()) out.set("NoCopy", true);
  if (!mount.volume_labels().empty()) out.set("Labels", pairs_value(mount.volume_labels()));
  if (!mount.subpath().empty()) out.set("Subpath", mount.subpath());
  if (!mount.volume_driver().empty() || !mount.volume_options().empty()) {
    out.set("DriverConfig", Value::object({{"Name", mount.volume_driver()},
                                           {"Options", pairs_value(mount.volume_options())}}));
  }
  return out;
}

Value tmpfs_options_value(const containers::Mount& mount) {
  Value out = Value::object({{"SizeBytes", mount.tmpfs_bytes()}, {"Mode", mount.tmpfs_mode()}});
  Value options;
  for (const std::string& text : mount.tmpfs_options()) {
    const size_t equals = text.find('=');
    Value words;
    words.push(text.substr(0, equals));
    if (equals != text.npos) words.push(text.substr(equals + 1));
    options.push(std::move(words));
  }
  if (!options.is_null()) out.set("Options", std::move(options));
  return out;
}

Value mount_value(const containers::Mount& mount) {
  Value out = Value::object({{"Type", mount.type()},
                             {"Source", mount.anonymous() ? "" : mount.source()},
                             {"Target", mount.target()},
                             {"ReadOnly", mount.read_only()}});
  if (Value bind = bind_options_value(mount); !bind.as_object()->empty()) {
    out.set("BindOptions", std::move(bind));
  }
  if (Value volume = volume_options_value(mount); !volume.as_object()->empty()) {
    out.set("VolumeOptions", std::move(volume));
  }
  if (mount.tmpfs_bytes() != 0 || mount.tmpfs_mode() != 0 || !mount.tmpfs_options().empty()) {
    out.set("TmpfsOptions", tmpfs_options_value(mount));
  }
  return out;
}

bool is_long_form(const containers::Mount& mount) {
  return mount.long_form() || (!mount.short_form() && !mount.make_source());
}

Status read_mounts(const Reading& reading) {
  for (const JsonInput& in : reading.in.items()) {
    read_mount(in, *spec_of(reading.message).add_mounts());
  }
  return ok_status();
}

Value write_mounts(const Writing& writing) {
  Value out = Value::array();
  for (const containers::Mount& mount : spec_of(writing.message).mounts()) {
    const bool listed =
        writing.form == Form::kService || (!mount.inherited() && is_long_form(mount));
    if (listed) out.push(mount_value(mount));
  }
  return out;
}

// Returns null if `in` is absent. As in Go, an object stays even if it has no members.
Value sent_object(const JsonInput& in, Value::Object members) {
  std::erase_if(members, [](const auto& member) {
    return member.second.as_object() == nullptr && is_zero(member.second);
  });
  return in.present() ? Value(std::move(members)) : Value();
}

Value sent_pairs(const JsonInput& in) {
  return in.members().empty() ? Value() : pairs_value(in.string_map());
}

Value sent_mount(const JsonInput& in) {
  const JsonInput bind = in["BindOptions"];
  const JsonInput volume = in["VolumeOptions"];
  const JsonInput driver = volume["DriverConfig"];
  const JsonInput tmpfs = in["TmpfsOptions"];
  Value::Object bind_members = {{"Propagation", bind["Propagation"].string()}};
  for (const char* key :
       {"NonRecursive", "CreateMountpoint", "ReadOnlyNonRecursive", "ReadOnlyForceRecursive"}) {
    bind_members.emplace_back(key, bind[key].boolean());
  }
  Value flags;
  for (const JsonInput& option : tmpfs["Options"].items())
    flags.push(texts_value(option.strings()));
  const Value config = sent_object(
      driver, {{"Name", driver["Name"].string()}, {"Options", sent_pairs(driver["Options"])}});
  return sent_object(
      in, {{"Type", in["Type"].string()},
           {"Source", in["Source"].string()},
           {"Target", in["Target"].string()},
           {"ReadOnly", in["ReadOnly"].boolean()},
           {"Consistency", in["Consistency"].string()},
           {"BindOptions", sent_object(bind, std::move(bind_members))},
           {"VolumeOptions", sent_object(volume, {{"NoCopy", volume["NoCopy"].boolean()},
                                                  {"Labels", sent_pairs(volume["Labels"])},
                                                  {"Subpath", volume["Subpath"].string()},
                                                  {"DriverConfig", config}})},
           {"TmpfsOptions", sent_object(tmpfs, {{"SizeBytes", tmpfs["SizeBytes"].int64()},
                                                {"Mode", tmpfs["Mode"].uint32()},
                                                {"Options", flags}})}});
}

Value sent_mounts(const JsonInput& in) {
  Value out;
  for (const JsonInput& item : in.items()) out.push(sent_mount(item));
  return out;
}

void remove_mount_at(const std::string& target, containers::ContainerSpec& spec) {
  erase_where(*spec.mutable_mounts(),
              [&](const auto& mount) { return clean_path(mount.target()) == clean_path(target); });
}

Status remove_mount(const FlagValue& value) {
  remove_mount_at(value.text, spec_of(value.message));
  return ok_status();
}

// An update replaces the mount at the same target. Otherwise the daemon refuses the duplicate.
Status add_mount(const FlagValue& value) {
  containers::Mount mount = SHOAL_TRY(parse_mount(value.text));
  containers::ContainerSpec& spec = spec_of(value.message);
  if (value.all.scope == FlagScope::kServiceUpdate) remove_mount_at(mount.target(), spec);
  *spec.add_mounts() = std::move(mount);
  return ok_status();
}

// The short forms keep the text of their options for `inspect`.
void add_short_volume(containers::Mount mount, const std::string& text, Message& message) {
  if (std::ranges::count(text, ':') == 2) mount.set_options_text(text.substr(text.rfind(':') + 1));
  *spec_of(message).add_mounts() = std::move(mount);
}

Status read_binds(const Reading& reading) {
  for (const std::string& text : reading.in.strings()) {
    add_short_volume(SHOAL_TRY(parse_volume_text(text)), text, reading.message);
  }
  return ok_status();
}

Status add_bind(const FlagValue& value) {
  add_short_volume(SHOAL_TRY(parse_volume(value.text)), value.text, value.message);
  return ok_status();
}

Value write_binds(const Writing& writing) {
  Value out = Value::array();
  for (const containers::Mount& mount : spec_of(writing.message).mounts()) {
    if (mount.inherited() || is_long_form(mount) || mount.type() == "tmpfs") continue;
    if (mount.anonymous() || mount.source().empty()) continue;
    const std::string options = short_mount_options(mount);
    out.push(mount.source() + ":" + mount.target() + (options.empty() ? "" : ":" + options));
  }
  return out;
}

// A bind without a source is an anonymous volume, which write_binds() omits.
Value sent_binds(const JsonInput& in) {
  return in.has_value() ? texts_value(in.strings()) : Value();
}

Status read_tmpfs(const Reading& reading) {
  for (const auto& [target, options] : reading.in.string_map()) {
    containers::Mount mount = SHOAL_TRY(parse_tmpfs_text(target, options));
    mount.set_options_text(options);
    *spec_of(reading.message).add_mounts() = std::move(mount);
  }
  return ok_status();
}

Status add_tmpfs(const FlagValue& value) {
  containers::Mount mount = SHOAL_TRY(parse_tmpfs(value.text));
  mount.set_options_text(value.text.substr(std::min(mount.target().size() + 1, value.text.size())));
  *spec_of(value.message).add_mounts() = std::move(mount);
  return ok_status();
}

Value write_tmpfs(const Writing& writing) {
  Value out = Value::object({});
  for (const containers::Mount& mount : spec_of(writing.message).mounts()) {
    if (mount.inherited() || is_long_form(mount) || mount.type() != "tmpfs") continue;
    out.set(mount.target(), short_mount_options(mount));
  }
  return out;
}

Status read_volumes(const Reading& reading) {
  for (const auto& volume : reading.in.members())
    spec_of(reading.message).add_volumes(volume.first);
  return ok_status();
}

// Docker lists the image's VOLUME paths and each `--volume TARGET` under Config.Volumes.
Value write_volumes(const Writing& writing) {
  const containers::ContainerSpec& spec = spec_of(writing.message);
  std::set<std::string> paths(spec.volumes().begin(), spec.volumes().end());
  for (const containers::Mount& mount : spec.mounts()) {
    const bool listed = paths.contains(mount.target() + "/");
    if (mount.anonymous() && mount.short_form() && !listed) paths.insert(mount.target());
  }
  Value out = Value::object({});
  for (const std::string& path : paths) out.set(path, Value::object({}));
  return out;
}

}  // namespace

constexpr Codec kBinds{read_binds, write_binds, FlagKind::kList, add_bind, nullptr, sent_binds};
constexpr Codec kMounts{read_mounts, write_mounts, FlagKind::kList,
                        add_mount,   remove_mount, sent_mounts};
constexpr Codec kTmpfs{read_tmpfs, write_tmpfs, FlagKind::kList, add_tmpfs};
constexpr Codec kVolumes{read_volumes, write_volumes};

std::string short_mount_options(const containers::Mount& mount) {
  if (mount.has_options_text()) return mount.options_text();
  std::string out;
  if (mount.read_only()) out += ",ro";
  if (mount.no_copy()) out += ",nocopy";
  if (!mount.propagation().empty()) out += "," + mount.propagation();
  if (mount.tmpfs_bytes() != 0) out += ",size=" + exact_size(mount.tmpfs_bytes());
  if (mount.tmpfs_mode() != 0) out += format(",mode={:o}", mount.tmpfs_mode());
  for (const std::string& option : mount.tmpfs_options()) out += "," + option;
  return out.empty() ? out : out.substr(1);
}

}  // namespace shoal::settings
