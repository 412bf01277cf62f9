// DataCopy: brings the storage of a move's plan to the new node. The bytes pass through this
// process and the leader, over the nodes' sessions.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/move/storage_choice.h"

namespace shoal::cli::moves {

class DataCopy {
 public:
  using Say = std::function<void(const std::string&)>;

  DataCopy(Client& client, control::MovePlan plan, Say say)
      : client_(client), plan_(std::move(plan)), say_(std::move(say)) {}

  // Finds the reasons to refuse while the services still run. It changes nothing.
  Status check();
  // Call this when the services have stopped. The copies take their places only after all have
  // arrived, and after the originals have proved to be unchanged.
  Status run();
  // Removes the copies that have not taken their places, if the new node answers.
  void discard();

 private:
  using Storage = control::MovePlan::Storage;
  using Node = control::MovePlan::Node;
  struct Item {
    const Storage* storage;
    Value original;
    StorageChoice choice;
  };

  Result<Value> ask(const Node& node, const Value& step, const std::string& stream = "");
  Result<Value> examine(const Node& node, const std::string& (Storage::*name)() const);
  Result<std::vector<Item>> choose(bool stopped);
  Status transfer(const Item& item);
  Status check_originals(const std::vector<Item>& items);
  // Steps with this name end the streams of an earlier attempt.
  std::string stream_name() const { return plan_.services(0); }

  Client& client_;
  const control::MovePlan plan_;
  const Say say_;
};

}  // namespace shoal::cli::moves
