#include "containers/builds/argument_passing.h"

#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

// A name that ends with * is a prefix. LD_, GO, GIT_ and STORAGE_ also begin the names of
// credentials, so these are spelled out.
constexpr std::string_view kHostVariables =
    // The dynamic linker and the C library
    "PATH HOME USER PWD TMPDIR TZ TZDIR LANG LANGUAGE LC_ALL LOCPATH NLSPATH GCONV_PATH MALLOC_* "
    "GLIBC_TUNABLES POSIXLY_CORRECT HOSTALIASES LOCALDOMAIN RES_OPTIONS LD_ASSUME_KERNEL LD_AUDIT "
    "LD_BIND_* LD_DEBUG* LD_DYNAMIC_WEAK LD_HWCAP_MASK LD_LIBRARY_PATH LD_ORIGIN_PATH LD_PRELOAD "
    "LD_PROFILE* LD_SHOW_AUXV LD_TRACE_* LD_VERBOSE LD_WARN OPENSSL_CONF OPENSSL_MODULES "
    // Go
    "GODEBUG GOGC GOMAXPROCS GOMEMLIMIT GOTRACEBACK SSL_CERT_DIR SSL_CERT_FILE NO_PROXY no_proxy "
    "REQUEST_METHOD "
    // buildah and runc
    "BUILDAH_* _BUILDAH_* CONTAINERS_* _CONTAINERS_* _LIBCONTAINER_* OCICRYPT_* NETAVARK_* XDG_* "
    "BUILD_REGISTRY_SOURCES DOCKER_CONFIG REGISTRIES_CONFIG_PATH REGISTRY_AUTH_FILE STORAGE_DRIVER "
    "STORAGE_OPTS SOURCE_DATE_EPOCH SSH_AUTH_SOCK DBUS_* LISTEN_FDS LISTEN_PID NOTIFY_SOCKET "
    // git, which ADD may run
    "GIT_ASKPASS GIT_CONFIG* GIT_DIR GIT_EXEC_PATH GIT_PROXY_COMMAND GIT_SSH GIT_SSH_COMMAND "
    "GIT_SSL_* GIT_TEMPLATE_DIR GIT_TRACE* GIT_WORK_TREE SSH_ASKPASS";

bool steers_host_programs(std::string_view name) {
  static const std::vector<std::string_view> kPatterns = split_words(kHostVariables);
  return std::ranges::any_of(kPatterns, [name](std::string_view pattern) {
    if (!pattern.ends_with('*')) return name == pattern;
    return name.starts_with(pattern.substr(0, pattern.size() - 1));
  });
}

}  // namespace

PassedArguments pass_build_arguments(const BuildVariables& arguments, bool host_has_proxy) {
  PassedArguments passed;
  for (const auto& [name, value] : arguments) {
    if (name.empty()) continue;  // No Dockerfile can use it, and no environment can hold it.
    const std::string assignment = format("{}={}", name, value);
    const bool is_shown = steers_host_programs(name);
    passed.flags.push_back(format("--build-arg={}", is_shown ? assignment : name));
    if (!is_shown) passed.environment.push_back(assignment);
  }
  // A proxy among the arguments is for the RUN steps. ADD downloads from the host's network.
  if (!host_has_proxy) passed.environment.emplace_back("NO_PROXY=*");
  return passed;
}

}  // namespace shoal::worker
