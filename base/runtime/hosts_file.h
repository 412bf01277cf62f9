// Keeps an overlay's names in a hosts file that belongs to someone else.
//
//   10.0.1.5 db.shop.shoal # managed by Shoal: shop.shoal
//
// Each line of the block carries the mark, so no edit by hand can make another line look like a
// part of it. All other bytes of the file are preserved.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal {

// Tells whether this is a domain name of lowercase letters, digits, hyphens and underscores.
bool is_hosts_name(std::string_view name);

// Removes the marked lines of the domains that `matches` selects.
std::string without_hosts_lines(std::string_view text,
                                const std::function<bool(std::string_view domain)>& matches);
// Replaces the marked lines of `domain`. `records` has lines of "ADDRESS NAME", which may come from
// another machine. Malformed ones are ignored.
std::string with_hosts_lines(std::string_view text, std::string_view domain,
                             std::string_view records);

// Writes the file only if `edit` changes it. The path may be a symbolic link or a mount point.
Status edit_hosts_file(const std::string& path,
                       const std::function<std::string(std::string_view)>& edit);
// Applies with_hosts_lines() to the file.
Status set_hosts_lines(const std::string& path, std::string_view domain, std::string_view records);

// Returns a value that changes when the file does, or "" if it does not exist.
std::string file_stamp(const std::string& path);

}  // namespace shoal
