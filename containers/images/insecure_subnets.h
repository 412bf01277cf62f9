// A subnet in insecure-registries allows plain HTTP and any certificate, but only for connections
// to its addresses. A name may have other addresses too, may resolve differently the next time, and
// its registry may refer to other hosts. curl and skopeo therefore get the checked addresses, and
// do not resolve such a name themselves.
//
// Thread rule: any thread that may block.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "containers/images/registry_settings.h"

namespace shoal::worker {

using NameResolver = std::function<std::vector<Ip>(const std::string& name)>;
std::vector<Ip> resolve_registry_name(const std::string& name);

struct SubnetCover {
  std::string name;
  std::string port;        // may be empty
  std::vector<Ip> inside;  // the addresses that need no verified TLS
  bool has_outside = false;

  // Returns the value of curl's option `resolve`, or an empty string if `name` is an address.
  std::string curl_entry(bool https) const;
};

// `host` is HOST[:PORT]. If the settings list it by name, all its addresses are inside. None is
// inside if they have no subnet, or if the connection would go to a proxy.
SubnetCover subnet_cover(const RegistrySettings& settings, const std::string& host,
                         const NameResolver& resolve = resolve_registry_name);

// Runs skopeo through the programs of `wrapper`, and returns the result of run_program().
using SkopeoRun =
    std::function<Result<std::string>(const std::vector<std::string>& wrapper, bool verify_tls)>;

// skopeo has one switch for all connections of a call. Without verification, it is confined to the
// addresses inside the subnets. Fails with kPermissionDenied if it then needs another host.
Result<std::string> run_within_subnets(const RegistrySettings& settings, const std::string& host,
                                       const SkopeoRun& run,
                                       const NameResolver& resolve = resolve_registry_name);

}  // namespace shoal::worker
