// Carries out the commands of secrets and configs.
#pragma once

#include <string>

#include "api/view/value.h"
#include "cli/client/client.h"
#include "cli/commands/invocation.h"
#include "proto/services.pb.h"

namespace shoal::cli {

// What is to be printed goes to `out`.
Status execute_file_command(Client& client, const Output& output, const FileCommand& command,
                            std::string& out);

// As `inspect` shows one, with Docker's field names.
Value file_document(const services::File& file);
std::string file_text(const services::File& file);  // for people

}  // namespace shoal::cli
