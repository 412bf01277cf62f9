#include "worker/host/local/templates.h"

#include <string>

#include "base/types/strings.h"
#include "model/rules/rules.h"

namespace shoal::worker {
namespace {

std::string told(std::string_view text) { return "\"" + manager::printable(text) + "\""; }

// Flags that were given, for a sentence.
class Given {
 public:
  void add(bool given, std::string_view flag) {
    if (given) flags_.emplace_back(flag);
  }
  std::string text() const { return shoal::join(flags_, ", "); }

 private:
  std::vector<std::string> flags_;
};

}  // namespace

Result<manager::NetworkSpec> as_template(manager::NetworkSpec spec) {
  if (!spec.config_from.empty()) {
    return invalid_argument("cannot combine --config-only with --config-from: remove one of them");
  }
  Given given;
  given.add(spec.attachable, "--attachable");
  given.add(spec.ingress, "--ingress");
  given.add(spec.internal, "--internal");
  if (!given.text().empty()) {
    return invalid_argument("a config-only network does not support " + given.text() +
                            ": use that when you create a network with --config-from");
  }
  spec.driver = "null";
  return spec;
}

Result<manager::NetworkSpec> from_template(manager::NetworkSpec spec,
                                           const manager::NetworkSpec& from) {
  Given given;
  given.add(!spec.subnets.empty(), "--subnet");
  given.add(spec.no_ipv4, "--ipv4=false");
  given.add(spec.ipv6, "--ipv6");
  given.add(!spec.ipam_driver.empty() && spec.ipam_driver != "default", "--ipam-driver");
  given.add(!spec.ipam_options.empty(), "--ipam-opt");
  given.add(!spec.options.empty(), "--opt");
  given.add(!spec.labels.empty(), "--label");
  if (!given.text().empty()) {
    return invalid_argument("network " + told(spec.name) + " takes its configuration from " +
                            told(from.name) + ": remove " + given.text() +
                            ", or create another config-only network with those settings");
  }
  spec.subnets = from.subnets;
  spec.no_ipv4 = from.no_ipv4;
  spec.ipv6 = from.ipv6;
  spec.no_ipv6 = from.no_ipv6;
  spec.ipam_driver = from.ipam_driver;
  spec.ipam_options = from.ipam_options;
  spec.options = from.options;
  spec.labels = from.labels;
  spec.config_from = from.name;
  return spec;
}

Status check_attachable(const manager::NetworkSpec& network) {
  if (!network.config_only) return ok_status();
  return invalid_argument("cannot attach to config-only network " + told(network.name) +
                          ": attach to a network created with --config-from " +
                          manager::printable(network.name));
}

}  // namespace shoal::worker
