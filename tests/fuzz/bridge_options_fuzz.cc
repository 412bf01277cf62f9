// Any text as the options of a bridge network, and of an endpoint: lines of KEY=VALUE.
#include "tests/fuzz/options_text.h"
#include "worker/host/drivers/bridge_options.h"
#include "worker/host/drivers/driver.h"
#include "worker/host/drivers/endpoint_options.h"

namespace shoal::worker {
namespace {

constexpr size_t kLongestName = 15;  // of an interface

void check_accepted(const manager::NetworkSpec& spec, const BridgeOptions& options) {
  SHOAL_CHECK(options.bridge_name.size() <= kLongestName, "an interface has such a name");
  SHOAL_CHECK(options.ifname_prefix.size() < kLongestName, "a number follows");
  SHOAL_CHECK(options.mtu >= 68 && options.mtu <= 65535, "the kernel takes it");
  manager::Network network;
  network.id = NetworkId("nnnnnnnnnnnnnnnnnnnnnnnnn");
  network.spec = spec;
  const Driver& driver = *find_driver("bridge");
  const auto desired = driver.network(network);
  SHOAL_CHECK(!desired.bridge.name.empty() && desired.bridge.name.size() <= kLongestName, "so too");
  (void)driver.explain(network);
}

void check_endpoint(const std::map<std::string, std::string>& options) {
  const auto parsed = parse_endpoint_options(options);
  if (!parsed) return check_refusal(parsed.error());
  for (const vxlan::LinkSysctl& sysctl : parsed->sysctls) {
    SHOAL_CHECK(
        (sysctl.family + sysctl.table + sysctl.name).find_first_of("./") == std::string::npos,
        "it stays below the interface's own directory");
  }
}

}  // namespace
}  // namespace shoal::worker

extern "C" int bridge_options_fuzz(const uint8_t* data, size_t size) {
  using namespace shoal::worker;
  shoal::manager::NetworkSpec spec;
  spec.name = "shop";
  spec.driver = "bridge";
  spec.options = options_of({reinterpret_cast<const char*>(data), size});
  check_endpoint(spec.options);
  const auto options = parse_bridge_options(spec.options);
  if (options) {
    check_accepted(spec, *options);
  } else {
    check_refusal(options.error());
  }
  if (const shoal::Status valid = find_driver("bridge")->validate(spec); !valid) {
    check_refusal(valid.error());
  }
  return 0;
}
