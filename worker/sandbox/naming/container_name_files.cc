#include "worker/sandbox/naming/container_name_files.h"

#include "base/runtime/files.h"
#include "base/runtime/hosts_file.h"
#include "model/spec/container_rules.h"
#include "model/spec/ipv6_sysctls.h"
#include "vxlan/netlink/ipv6_support.h"
#include "worker/sandbox/naming/name_file_store.h"
#include "worker/sandbox/naming/name_files.h"

namespace shoal::worker {
namespace {

// Block lists make some hosts files very large.
constexpr size_t kMaxHostsBytes = 256U << 20;

// Returns whether a start leaves the container without a network that writes the files.
bool keeps_first_names(const containers::ContainerSpec& spec) {
  return !spec.network_mode().empty() ||
         (!spec.networks().empty() && spec.networks(0).network() == "none");
}

Result<SpaceNames> first_names_of(const containers::ContainerSpec& spec, NameDefaults defaults) {
  SpaceNames out;
  out.hostname = spec.hostname();
  if (is_host_name(spec.domainname())) out.domainname = spec.domainname();
  if (container_disables_ipv6(spec)) out.ipv6 = false;
  if (!keeps_first_names(spec)) return out;
  manager::Endpoint endpoint;
  const bool has_mode = !spec.network_mode().empty();
  endpoint.spec.names =
      SHOAL_TRY(checked_names(has_mode ? spec.names() : spec.networks(0).spec().names()));
  add_names(out, endpoint, {});
  if (spec.network_mode() == "host" && defaults.host_gateway.empty()) {
    defaults.host_gateway = {*Ip::parse("127.0.0.1")};
  }
  if (spec.network_mode() != "host") out.servers = NameServers::kUpstreamsV4;
  add_defaults(out, defaults);
  return out;
}

Status write_name_file(const std::string& path, const std::string& text) {
  return write_file_atomic(path, text, 0644, Outlives::kProcess);
}

Status write_name_files(const std::string& directory, const SpaceNames& names,
                        const std::string& resolv_conf) {
  const auto resolvers = read_file(resolv_conf);
  SHOAL_TRY(write_name_file(directory + "/resolv.conf",
                            render_direct_resolv_conf(names, resolvers ? *resolvers : "")));
  return write_name_file(directory + "/hosts", render_hosts(names));
}

}  // namespace

Status ContainerNameFiles::create(const std::string& directory,
                                  const containers::ContainerSpec& spec) const {
  const SpaceNames names = SHOAL_TRY(first_names_of(spec, {}));
  SHOAL_TRY(write_name_files(directory, names, resolv_conf));
  return write_name_file(directory + "/hostname", names.hostname + "\n");
}

Status ContainerNameFiles::renew(const std::string& directory,
                                 const containers::ContainerSpec& spec) const {
  const bool is_final = keeps_first_names(spec);
  SpaceNames names = SHOAL_TRY(first_names_of(spec, is_final ? defaults() : NameDefaults()));
  if (!vxlan::kernel_has_ipv6()) names.ipv6 = false;
  SHOAL_TRY(save_hosts_settings(directory, names));
  if (!is_final) return ok_status();
  SHOAL_TRY(write_name_files(directory, names, resolv_conf));
  if (spec.network_mode() != "host" || !spec.names().hosts().empty()) return ok_status();
  const Result<std::string> hosts = read_file("/etc/hosts", kMaxHostsBytes);
  if (!hosts && hosts.error().code == ErrorClass::kNotFound) return ok_status();
  if (!hosts) return hosts.error().wrap("cannot copy the host's /etc/hosts");
  // The copy would not follow an overlay's names, and would lead to addresses that were reused.
  return write_name_file(directory + "/hosts",
                         without_hosts_lines(*hosts, [](std::string_view) { return true; }));
}

}  // namespace shoal::worker
