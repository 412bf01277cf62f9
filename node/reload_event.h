// Emits the event "reload" of the daemon.
#pragma once

#include <sys/utsname.h>

#include "base/runtime/events.h"

namespace shoal::node {

inline void emit_reload_event(const std::string& file) {
  utsname names{};
  uname(&names);
  events::emit("daemon", "reload", names.nodename,
               {{"config-file", file}, {"name", names.nodename}});
}

}  // namespace shoal::node
