// ContainerLogs opens the logs of containers. Readers do not delay the removal of a container, but
// its directory stays until the last reader is done.
//
// Thread rule: any thread, with the table's lock free. A LogView belongs to one thread at a time.
#pragma once

#include <memory>
#include <string>

#include "base/runtime/crew.h"
#include "containers/logs/log_files.h"
#include "containers/table/container_table.h"

namespace shoal::worker {

class ContainerLogs;

// The log of a container, which is not removed while one of these is there.
class LogView {
 public:
  // ContainerLogs::open() creates it.
  LogView(ContainerLogs& logs, ContainerTable& table, ContainerPtr of, LogReader reader,
          const LogAttributes& attributes);
  ~LogView();
  LogView(const LogView&) = delete;
  LogView& operator=(const LogView&) = delete;

  LogReader& reader() { return reader_; }
  // Whether there may be more. Ask before the last read.
  bool is_running() const;
  // The same, and of one that has not started yet.
  bool may_run() const;
  // The expanded value of --log-opt tag, or empty.
  const std::string& tag() const { return tag_; }
  // The tag, labels and variables that the log options select, as `logs --details` prints them.
  const std::string& details() const { return details_; }

 private:
  ContainerLogs& logs_;
  ContainerTable& table_;
  const ContainerPtr of_;
  LogReader reader_;
  std::string tag_;
  std::string details_;
};

class ContainerLogs {
 public:
  ContainerLogs(ContainerTable& table, Crew& crew) : table_(table), crew_(crew) {}

  Result<std::unique_ptr<LogView>> open(const containers::LogsRequest& request);

  // After a start that set Container::awaited. If the start succeeded, the announced reader has
  // some time to arrive.
  void await_reader(const ContainerPtr& of, bool started);
  // Deletes the directory of a removed container, unless its log has or awaits a reader.
  void remove_unread_log(const ContainerPtr& of);
  void remove_unread_log_later(const ContainerPtr& of);

 private:
  Result<ContainerPtr> find_log(const std::string& reference);

  ContainerTable& table_;
  Crew& crew_;
};

}  // namespace shoal::worker
