// Decides what a move does with one volume or path, from the reports of both nodes
// (cli/migrate/node/storage_transfer.h). Pure.
#pragma once

#include <string>

#include "cli/migrate/plan/documents.h"
#include "proto/control_projects.pb.h"

namespace shoal::cli::moves {

using gotemplate::Value;

struct StorageChoice {
  bool copies = false;
  std::string note{};  // for the user
};

// Returns "volume NAME", or the path.
std::string storage_text(const std::string& name);

// Until the services have `stopped`, their own containers may use the storage.
Result<StorageChoice> choose_for_storage(const control::MovePlan& plan,
                                         const control::MovePlan::Storage& storage,
                                         const Value& source, const Value& target, bool stopped);

}  // namespace shoal::cli::moves
