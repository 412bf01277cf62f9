// Emits the events of containers (base/runtime/events.h).
#pragma once

#include <string>
#include <utility>

#include "base/runtime/events.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// The event carries the container's labels, name and image in addition to `attributes`. It may be
// emitted under ContainerTable::mutex():
//
//   emit_event(container.record, "rename", {{"oldName", "/" + old_name}});
inline void emit_event(const containers::Container& container, std::string action,
                       events::Attributes attributes = {}) {
  attributes["name"] = container.spec().name();
  attributes["image"] = container.spec().image();
  for (const auto& [key, value] : container.spec().labels()) attributes.try_emplace(key, value);
  events::emit("container", std::move(action), container.id(), std::move(attributes));
}

}  // namespace shoal::worker
