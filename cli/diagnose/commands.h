// Runs `doctor`, `why`, `flows`, `ui` and `bugreport`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Each function appends its result to `out`. It sets `code` to 1 if it found a problem.
Status run_diagnosis(Client& client, const Output& output, const DoctorCommand& command,
                     std::string& out, int& code);
Status run_diagnosis(Client& client, const Output& output, const WhyCommand& command,
                     std::string& out, int& code);
Status run_diagnosis(Client& client, const Output& output, const FlowsCommand& command,
                     std::string& out, int& code);
Status run_diagnosis(Client& client, const Output& output, const UiCommand& command,
                     std::string& out, int& code);
Status run_diagnosis(Client& client, const Output& output, const BugreportCommand& command,
                     std::string& out, int& code);

}  // namespace shoal::cli
