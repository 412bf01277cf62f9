#include "node/config/oci_runtimes.h"

#include <utility>

#include "base/types/strings.h"
#include "model/placement/runtime.h"
#include "model/rules/rules.h"
#include "node/config/value_errors.h"

namespace shoal::node {
namespace {

using worker::OciRuntime;
using worker::ShimOptions;

// A node reports the names to the managers.
constexpr size_t kMaxRuntimes = 32;

class RuntimeReader {
 public:
  RuntimeReader(const std::string& name, Dialect dialect, Config& out)
      : name_(name), subject_("runtime " + told(name)), dialect_(dialect), out_(out) {}

  Result<OciRuntime> read(const Value& value) {
    if (const Status valid = manager::check_runtime_name(name_); !valid) {
      return wrong(value, kRuntimesKey, valid.error().message);
    }
    if (manager::is_stock_runtime(name_)) {
      return wrong(value, kRuntimesKey, "runtime name '" + name_ + "' is reserved");
    }
    OciRuntime runtime;
    Table options;
    // Go's JSON decoder ignores the case of field names.
    for (const auto& [field, held] : SHOAL_TRY(as<Table>(value, subject_, "a table"))) {
      const std::string lower = to_lowercase(field);
      if (is_empty_text(held)) continue;
      if (lower == "path") {
        SHOAL_TRY(take(held, field, runtime.path));
      } else if (lower == "runtimetype") {
        SHOAL_TRY(take(held, field, runtime.shim));
      } else if (lower == "runtimeargs") {
        for (const Value& word : SHOAL_TRY(as<List>(held, path_of(field), "a list of strings"))) {
          SHOAL_TRY(take(word, field, runtime.arguments.emplace_back()));
        }
      } else if (lower == "options") {
        options = SHOAL_TRY(as<Table>(held, path_of(field), "a table"));
      } else {
        SHOAL_TRY(skip(held, field, "path, runtimeArgs, runtimeType and options"));
      }
    }
    if (const char* const mistake = find_mistake(runtime, !options.empty())) {
      return wrong(value, subject_, mistake);
    }
    for (const auto& [field, held] : options) {
      if (is_empty_text(held)) continue;
      SHOAL_TRY(runtime.shim == manager::kRuncShim
                    ? take_runc_option(held, field, runtime.options)
                    : take_shim_option(held, field, runtime.options));
    }
    return runtime;
  }

 private:
  // These are dockerd's messages.
  static const char* find_mistake(const OciRuntime& runtime, bool has_options) {
    if (runtime.path.empty()) {
      if (runtime.shim.empty()) return "either a runtimeType or a path must be configured";
      return runtime.arguments.empty() ? nullptr : "args cannot be used with a runtimeType runtime";
    }
    if (!runtime.shim.empty()) {
      return "cannot configure both path and runtimeType for the same runtime";
    }
    return has_options ? "options cannot be used with a path runtime" : nullptr;
  }

  Status take_runc_option(const Value& value, const std::string& field, ShimOptions& out) {
    const std::string lower = to_lowercase(field);
    if (lower == "binaryname") return take(value, field, out.binary_name);
    if (lower == "root") return take(value, field, out.root);
    if (lower == "shimcgroup") return take(value, field, out.shim_cgroup);
    if (lower == "nopivotroot") return take(value, field, out.no_pivot_root);
    if (lower == "nonewkeyring") return take(value, field, out.no_new_keyring);
    if (lower == "iouid") return take(value, field, out.io_uid);
    if (lower == "iogid") return take(value, field, out.io_gid);
    return skip(value, field,
                "BinaryName, Root, ShimCgroup, NoPivotRoot, NoNewKeyring, IoUid and IoGid");
  }

  Status take_shim_option(const Value& value, const std::string& field, ShimOptions& out) {
    const std::string lower = to_lowercase(field);
    if (lower == "typeurl") return take(value, field, out.type_url);
    if (lower == "configpath") return take(value, field, out.config_path);
    return skip(value, field, "TypeUrl and ConfigPath");
  }

  Status take(const Value& value, const std::string& field, std::string& out) const {
    out = SHOAL_TRY(as<std::string>(value, path_of(field), "a string"));
    if (out.find('\0') == out.npos) return ok_status();
    return wrong(value, path_of(field), "must not contain a NUL byte");
  }

  Status take(const Value& value, const std::string& field, bool& out) const {
    out = SHOAL_TRY(as<bool>(value, path_of(field), "true or false"));
    return ok_status();
  }

  Status take(const Value& value, const std::string& field, uint32_t& out) const {
    const int64_t number = SHOAL_TRY(as<int64_t>(value, path_of(field), "an integer"));
    if (!std::in_range<uint32_t>(number)) {
      return wrong(value, path_of(field), "must be from 0 to 4294967295");
    }
    out = static_cast<uint32_t>(number);
    return ok_status();
  }

  // dockerd ignores unknown fields. nvidia-ctk writes one: "args": [].
  Status skip(const Value& value, const std::string& field, const std::string& valid) {
    const auto* const list = std::get_if<List>(&value.held);
    if (list != nullptr && list->empty()) return ok_status();
    if (dialect_ == Dialect::kShoal) {
      return wrong(value, subject_, "unknown key " + told(field) + "; valid keys: " + valid);
    }
    out_.notes.push_back("unsupported field " + told(field) + " of " + subject_ +
                         " is ignored; valid fields: " + valid);
    return ok_status();
  }

  std::string path_of(const std::string& field) const { return subject_ + " " + told(field); }

  const std::string& name_;
  const std::string subject_;
  const Dialect dialect_;
  Config& out_;
};

// Returns `error` for shoald.toml, and only warns for a daemon.json.
Status refuse_runtime(const Error& error, Dialect dialect, Config& out) {
  if (dialect == Dialect::kShoal) return error;
  out.notes.push_back("an invalid entry of option \"runtimes\" is ignored: " + error.message);
  out.health_warnings.push_back(out.notes.back());
  return ok_status();
}

Status read_runtimes(const Value& value, Dialect dialect, Config& out) {
  const Result<Table> all = as<Table>(value, kRuntimesKey, "a table of runtimes");
  if (!all) return refuse_runtime(all.error(), dialect, out);
  size_t count = 0;
  for (const auto& [name, given] : *all) {
    if (++count > kMaxRuntimes) {
      const std::string limit = "at most " + std::to_string(kMaxRuntimes) + " runtimes are allowed";
      return refuse_runtime(wrong(value, kRuntimesKey, limit), dialect, out);
    }
    Result<OciRuntime> runtime = RuntimeReader(name, dialect, out).read(given);
    if (runtime) {
      out.runtimes[name] = std::move(*runtime);
    } else {
      SHOAL_TRY(refuse_runtime(runtime.error(), dialect, out));
    }
  }
  return ok_status();
}

Status read_default_runtime(const Value& value, Config& out) {
  const std::string name = SHOAL_TRY(as<std::string>(value, kDefaultRuntimeKey, "a string"));
  if (!manager::is_stock_runtime(name) && !out.runtimes.contains(name) &&
      manager::shim_program(name).empty()) {
    return wrong(value, kDefaultRuntimeKey,
                 "specified default runtime " + told(name) +
                     " does not exist: define it in \"runtimes\", or remove the option");
  }
  out.default_runtime = name;
  return ok_status();
}

}  // namespace

Status take_runtimes(Table& root, Dialect dialect, Config& out) {
  const auto runtimes = root.extract(kRuntimesKey);
  if (runtimes && !is_empty_text(runtimes.mapped())) {
    SHOAL_TRY(read_runtimes(runtimes.mapped(), dialect, out));
  }
  const auto chosen = root.extract(kDefaultRuntimeKey);
  if (!chosen || is_empty_text(chosen.mapped())) return ok_status();
  out.default_runtime_is_optional = dialect == Dialect::kDocker;
  Status read = read_default_runtime(chosen.mapped(), out);
  if (read || dialect == Dialect::kShoal) return read;
  ignore_default_runtime(read.error().message, out);
  return ok_status();
}

std::string ignored_default_runtime(const std::string& reason) {
  return "option \"default-runtime\" is ignored, so containers run with runc, without that "
         "runtime's isolation: " +
         reason;
}

void ignore_default_runtime(const std::string& reason, Config& out) {
  out.default_runtime.reset();
  out.notes.push_back(ignored_default_runtime(reason));
  out.health_warnings.push_back(out.notes.back());
}

}  // namespace shoal::node
