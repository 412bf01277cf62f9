// Any text as the options of a macvlan and of an ipvlan network: lines of KEY=VALUE.
#include "tests/fuzz/options_text.h"
#include "worker/host/drivers/parent_driver.h"

namespace shoal::worker {
namespace {

constexpr size_t kLongestName = 15;  // of an interface

manager::Network network_of(const manager::NetworkSpec& spec) {
  manager::Network network;
  network.id = NetworkId("nnnnnnnnnnnnnnnnnnnnnnnnn");
  network.spec = spec;
  const Prefix subnet = *Prefix::parse("192.0.2.0/24");
  network.subnets = {{subnet, subnet.first().plus(1), {}, {}, {}}};
  return network;
}

void check_accepted(const Driver& driver, const manager::NetworkSpec& spec,
                    const ParentOptions& options) {
  SHOAL_CHECK(options.parent.size() <= kLongestName, "an interface has such a name");
  SHOAL_CHECK(options.vlan <= 4094, "a VLAN has such an id");
  SHOAL_CHECK((options.vlan == 0) == options.base.empty(), "a VLAN is upon something");
  SHOAL_CHECK(options.ifname_prefix.size() < kLongestName, "a number follows");
  manager::Network network = network_of(spec);
  SHOAL_CHECK(driver.complete(network).ok(), "the subnet has room for the host");
  const vxlan::DesiredHostNetwork desired = driver.network(network);
  SHOAL_CHECK(desired.parent.has_value() != !desired.bridge.name.empty(), "a parent or a bridge");
  const vxlan::DesiredEndpoint endpoint = driver.endpoint(network, {});
  SHOAL_CHECK(endpoint.parent.has_value() == desired.parent.has_value(), "so has its endpoint");
  (void)driver.explain(network);
}

void check(vxlan::LinkKind kind, std::map<std::string, std::string> text) {
  const ParentDriver driver(kind);
  manager::NetworkSpec spec;
  spec.name = "lan";
  spec.driver = driver.name();
  spec.options = std::move(text);
  const auto options = parse_parent_options(kind, spec.options);
  if (!options) check_refusal(options.error());
  const Status valid = driver.validate(spec);
  SHOAL_CHECK(options.ok() || !valid.ok(), "what cannot be read is not valid");
  if (valid.ok()) {
    check_accepted(driver, spec, *options);
  } else {
    check_refusal(valid.error());
  }
}

}  // namespace
}  // namespace shoal::worker

extern "C" int parent_options_fuzz(const uint8_t* data, size_t size) {
  using namespace shoal::worker;
  const auto options = options_of({reinterpret_cast<const char*>(data), size});
  check(shoal::vxlan::LinkKind::kMacvlan, options);
  check(shoal::vxlan::LinkKind::kIpvlan, options);
  return 0;
}
