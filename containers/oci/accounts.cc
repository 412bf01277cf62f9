#include "containers/oci/accounts.h"

#include <algorithm>
#include <optional>

#include "base/types/number.h"

namespace shoal::worker {
namespace {

// Takes what is before `separator` off `text`.
std::string_view take(std::string_view& text, char separator) {
  const size_t end = std::min(text.find(separator), text.size());
  const std::string_view out = text.substr(0, end);
  text.remove_prefix(std::min(end + 1, text.size()));
  return out;
}

struct Account {
  std::string_view name;
  uint32_t id = 0;
  std::string_view rest;
};

// Of the lines NAME:PASSWORD:ID:REST the first that `wanted` says yes to.
template <typename Wanted>
std::optional<Account> find(std::string_view file, Wanted wanted) {
  while (!file.empty()) {
    std::string_view line = take(file, '\n');
    Account account;
    account.name = take(line, ':');
    take(line, ':');
    const auto id = parse_number<uint32_t>(take(line, ':'));
    account.rest = line;
    if (!id) continue;
    account.id = *id;
    if (wanted(account)) return account;
  }
  return std::nullopt;
}

bool lists(std::string_view members, std::string_view name) {
  while (!members.empty()) {
    if (take(members, ',') == name) return true;
  }
  return false;
}

}  // namespace

Result<OciUser> resolve_user(std::string_view user, std::string_view passwd,
                             std::string_view group) {
  std::string_view group_name = user;
  const std::string_view user_name = take(group_name, ':');
  OciUser out;
  const auto id =
      user_name.empty() ? std::optional<uint32_t>(0) : parse_number<uint32_t>(user_name);
  const auto account = find(
      passwd, [&](const Account& each) { return id ? each.id == *id : each.name == user_name; });
  if (!account && !id) {
    return invalid_argument(
        "unable to find user " + std::string(user_name.substr(0, 64)) +
        ": no matching entries in the image's /etc/passwd; use an existing user or a numeric UID");
  }
  out.uid = account ? account->id : *id;
  if (!group_name.empty()) {
    const auto group_id = parse_number<uint32_t>(group_name);
    const auto found = find(group, [&](const Account& each) { return each.name == group_name; });
    if (!found && !group_id) {
      return invalid_argument("unable to find group " + std::string(group_name.substr(0, 64)) +
                              ": no matching entries in the image's /etc/group; use an existing "
                              "group or a numeric GID");
    }
    out.gid = found ? found->id : *group_id;
    return out;
  }
  if (!account) return out;
  std::string_view rest = account->rest;
  out.gid = parse_number<uint32_t>(take(rest, ':')).value_or(0);
  find(group, [&](const Account& each) {
    if (each.id != out.gid && lists(each.rest, account->name)) out.groups.push_back(each.id);
    return false;
  });
  return out;
}

}  // namespace shoal::worker
