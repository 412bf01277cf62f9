// Writes a tree of files as a tar archive, in constant memory.
//
// No link is followed, so the tree may be hostile (confined.h). Owners are written as numbers,
// because looking up names would load NSS modules. Sockets are left out, as are files that vanish
// meanwhile, and the directories of proc, sysfs and the like are written empty.
//
// Thread rule: any thread. The call blocks.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/types/result.h"

namespace shoal::tar {

// Takes the next chunk of the archive. An error ends the archive and is returned.
using Sink = std::function<Status(std::string_view)>;

// `top` is any kind of file, opened with O_PATH. It gets the entry `name`; if `name` is empty, only
// its content is written. `hollow` is a directory inside the tree to write empty, or -1.
Status pack(int top, const std::string& name, const Sink& sink, int hollow = -1);

}  // namespace shoal::tar
