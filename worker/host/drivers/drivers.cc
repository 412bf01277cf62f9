#include <algorithm>
#include <initializer_list>

#include "worker/host/drivers/bridge.h"
#include "worker/host/drivers/driver.h"
#include "worker/host/drivers/parent_driver.h"
#include "worker/host/drivers/plain.h"
#include "worker/host/drivers/plugin_driver.h"

namespace shoal::worker {
namespace {

// Docker's own, and what it calls them in its files.
constexpr std::string_view kNoPlugins[] = {"",        "bridge", "host", "ipvlan",
                                           "macvlan", "none",   "null", "overlay"};

}  // namespace

const Driver* find_driver(std::string_view name) {
  static const BridgeDriver bridge;
  static const PlainDriver host(PlainDriver::Kind::kHost);
  static const PlainDriver null(PlainDriver::Kind::kNull);
  static const ParentDriver macvlan(vxlan::LinkKind::kMacvlan);
  static const ParentDriver ipvlan(vxlan::LinkKind::kIpvlan);
  static const PluginDriver plugin;
  for (const Driver* driver :
       std::initializer_list<const Driver*>{&bridge, &host, &null, &macvlan, &ipvlan}) {
    if (name == driver->name()) return driver;
  }
  return is_plugin(name) ? &plugin : nullptr;
}

const Driver* find_driver(const manager::NetworkSpec& spec) {
  static const PlainDriver config(PlainDriver::Kind::kTemplate);
  return spec.config_only ? &config : find_driver(spec.driver);
}

bool is_plugin(std::string_view driver) {
  const auto* const end = std::end(kNoPlugins);
  return std::find(std::begin(kNoPlugins), end, driver) == end;
}

}  // namespace shoal::worker
