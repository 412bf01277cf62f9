// The part of DescribeSystem that comes from the container runtime's settings.
#include <cstdlib>

#include "api/backend/routes.h"
#include "base/codec/text.h"
#include "base/codec/unicode.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "containers/engine/containers.h"
#include "containers/host/host_files.h"
#include "containers/table/container_record.h"
#include "proto/resources.pb.h"

namespace shoal::api {
namespace {

// machine-id(5) asks programs to publish only a hash of the ID. The directory tells apart the
// daemons of one machine.
std::string engine_id(const std::string& directory) {
  Result<std::string> machine = read_file("/etc/machine-id");
  if (!machine || machine->empty()) machine = read_file("/proc/sys/kernel/hostname");
  const std::string input = "shoal engine " + (machine ? *machine : "") + directory;
  std::string id = to_hex(crypto::sha256(as_bytes(input))).substr(0, 32);
  for (const size_t at : {20, 16, 12, 8}) id.insert(at, "-");
  return id;
}

// Returns a proxy variable as Go's programs read it, without the credentials of a URL.
std::string proxy_variable(const char* upper, const char* lower) {
  const char* value = std::getenv(upper);
  if (value == nullptr || *value == '\0') value = std::getenv(lower);
  std::string text = value == nullptr ? "" : value;
  if (const size_t at = text.rfind('@'); at != std::string::npos) {
    const size_t scheme = text.find("://");
    const size_t start = scheme < at ? scheme + 3 : 0;
    text.replace(start, at - start, "xxxxx:xxxxx");
  }
  return escape_line(text);
}

}  // namespace

resources::SystemDescription describe_runtime(const worker::Containers& runtime) {
  const worker::RuntimePlaces& places = runtime.places();
  resources::SystemDescription system;
  system.set_engine_id(engine_id(places.directory));
  system.set_containers_directory(escape_line(places.directory));
  for (const std::string& registry : places.registries.insecure_registries) {
    system.add_insecure_registries(registry);
  }
  for (const std::string& mirror : places.registries.registry_mirrors) {
    system.add_registry_mirrors(mirror);
  }
  system.set_http_proxy(proxy_variable("HTTP_PROXY", "http_proxy"));
  system.set_https_proxy(proxy_variable("HTTPS_PROXY", "https_proxy"));
  system.set_no_proxy(proxy_variable("NO_PROXY", "no_proxy"));
  system.set_containerd_socket(escape_line(places.socket));
  system.set_containerd_namespace(worker::containerd_namespace_of(places.directory));
  system.set_log_driver(places.defaults.log_driver);
  for (const auto& [name, configured] : places.runtimes) {
    resources::SystemDescription::Runtime& added = *system.add_runtimes();
    added.set_name(name);
    added.set_path(configured.path);
    added.mutable_arguments()->Assign(configured.arguments.begin(), configured.arguments.end());
  }
  system.set_default_runtime(places.defaults.runtime);
  system.set_swap_limit(worker::counts_swap());
  const Result<std::string> apparmor = read_file("/sys/module/apparmor/parameters/enabled");
  system.set_apparmor(apparmor && apparmor->starts_with('Y'));
  return system;
}

}  // namespace shoal::api
