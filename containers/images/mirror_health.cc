#include "containers/images/mirror_health.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "containers/images/registry_http.h"

namespace shoal::worker {

RegistrySettings MirrorHealth::without_silent(const RegistrySettings& settings,
                                              const RegistryAccess& access) {
  constexpr Duration kMaxWait = std::chrono::seconds(9);  // below curl's connect timeout
  constexpr Duration kSkippedFor = std::chrono::minutes(1);
  const Duration wait = std::min(access.timeout / 3, kMaxWait);
  const SystemClock clock;
  RegistrySettings usable = settings;
  bool answered = false;
  std::erase_if(usable.registry_mirrors, [&](const std::string& url) {
    const Instant start = clock.now();
    std::unique_lock lock(mutex_);
    if (const Silence& known = silent_[url]; start < known.until && wait < known.waited * 3 / 2)
      return true;
    if (answered) return false;
    lock.unlock();
    RegistryHttp http({settings.insecure_registries, {url}}, *parse_image_reference("probe"),
                      access);
    answered = http.answers(wait, access.stop);
    if (answered || clock.now() - start < wait) return false;
    log::warn("images", "skipping a registry mirror that does not answer mirror={}",
              registry_host(url));
    lock.lock();
    silent_[url] = {clock.now() + kSkippedFor, wait};
    return true;
  });
  return usable;
}

}  // namespace shoal::worker
