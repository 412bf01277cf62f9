#include "containers/images/image_policy.h"

#include <unistd.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cstdlib>

#include "base/codec/json.h"
#include "base/runtime/files.h"

namespace shoal::worker {
namespace {

const boost::json::value* policy_member(const boost::json::value* object, std::string_view name) {
  if (object == nullptr || !object->is_object()) return nullptr;
  return find_json(object->get_object(), name);
}

bool accepts_anything(const boost::json::value& requirement) {
  const boost::json::value* type = policy_member(&requirement, "type");
  return type != nullptr && type->is_string() && type->get_string() == "insecureAcceptAnything";
}

}  // namespace

std::string image_policy_path() {
  const char* home = std::getenv("HOME");
  const std::string own =
      std::string(home == nullptr ? "/root" : home) + "/.config/containers/policy.json";
  for (const std::string& path : {own, std::string("/etc/containers/policy.json")}) {
    if (access(path.c_str(), F_OK) == 0) return path;
  }
  return "";
}

Status check_unsigned_allowed(std::string_view policy, std::string_view transport) {
  const auto parsed = parse_json(policy);
  const boost::json::value* root = parsed ? &*parsed : nullptr;
  const boost::json::value* rules =
      policy_member(policy_member(policy_member(root, "transports"), transport), "");
  if (rules == nullptr) rules = policy_member(root, "default");
  if (rules == nullptr || !rules->is_array() || rules->get_array().empty()) {
    return permission_denied("the policy is not valid: see containers-policy.json(5)");
  }
  if (std::ranges::all_of(rules->get_array(), accepts_anything)) return ok_status();
  return permission_denied("the policy forbids unsigned images from the transport \"" +
                           std::string(transport) + "\"");
}

Status check_host_policy(std::string_view transport) {
  const std::string path = image_policy_path();
  if (path.empty()) return ok_status();
  const Status allowed = check_unsigned_allowed(SHOAL_TRY(read_file(path)), transport);
  return allowed ? allowed : Status(allowed.error().wrap(path));
}

}  // namespace shoal::worker
