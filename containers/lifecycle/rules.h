// Which requests a container's state allows, and what a signal means for it. The rules and most of
// the messages are Docker's (moby's daemon/start.go, kill.go, pause.go and delete.go).
#pragma once

#include <cstdint>

#include "base/types/result.h"
#include "containers/lifecycle/state.h"

namespace shoal::worker::lifecycle {

Error no_such_container(const Settings& settings);
Error marked_for_removal(const char* participle);
Error host_is_shutting_down();
Error survived_kill(const Settings& settings);
Error shim_does_not_answer(const Settings& settings);

// Starting a running container is allowed, and does nothing.
Status check_start(const Settings& settings, const State& state, bool lacks_files,
                   bool host_stopping);
Status check_kill(const Settings& settings, const State& state);
Status check_pause(const Settings& settings, const State& state);
Status check_unpause(const Settings& settings, const State& state);
Status check_remove(const Settings& settings, const State& state, bool force);

// Whether `kill` with this signal counts as a stop, after which the restart policy does not apply.
bool is_stop_signal(const Settings& settings, uint32_t signal);
// Whether the signal also unpauses the container. A frozen process receives no signal, and with
// cgroup v1 not even SIGKILL.
bool ends_pause(const Settings& settings, uint32_t signal);

// Docker's exit code for a container whose start failed.
int32_t exit_code_of_failure(const Error& error);
// Whether a call failed in such a way that it may have taken effect, and may succeed later.
bool is_transient(const Status& status);

}  // namespace shoal::worker::lifecycle
