#include "worker/tasks/task_logs.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "worker/tasks/task_container.h"

namespace shoal::worker {

// Used by one thread at a time.
class TaskLogs::Subscription {
 public:
  Subscription(Containers& containers, ReadLogs asked, Send sender)
      : send(std::move(sender)), containers_(containers), asked_(std::move(asked)) {}

  const Send send;

  // What there is to send; nothing: look again later.
  std::optional<dispatch::SendLogsRequest> next();

 private:
  struct Source {
    manager::LogPosition read;
    manager::LogPosition before;  // up to here it was told by an earlier subscription
    uint32_t passed = 0;          // lines of before.time
    std::unique_ptr<LogView> view;
    std::deque<LogReader::Line> lines;
    bool ended = false;
    bool is_dry = false;            // for now
    std::optional<uint32_t> place;  // in the piece that is being made
  };

  Status open();
  Status open(const ReadLogs::Task& task);
  void fill(Source& source);
  bool is_new(Source& source, const LogReader::Line& line) const;
  Source* earliest();
  static size_t add(Source& source, services::LogPiece& piece);

  Containers& containers_;
  const ReadLogs asked_;
  bool opened_ = false;
  std::vector<Source> sources_;
  std::chrono::steady_clock::time_point said_ = std::chrono::steady_clock::now();
};

Status TaskLogs::Subscription::open() {
  for (const ReadLogs::Task& task : asked_.tasks) {
    const Status opened = open(task);
    // Its container went, and its log with it.
    if (!opened && opened.error().code != ErrorClass::kNotFound) return opened;
  }
  return ok_status();
}

Status TaskLogs::Subscription::open(const ReadLogs::Task& task) {
  containers::InspectRequest inspect;
  inspect.set_container(task.container);
  const auto found = SHOAL_TRY(containers_.reports().inspect(inspect));
  const auto& labels = found.container().spec().labels();
  const auto label = labels.find(kTaskLabel);
  if (label == labels.end() || label->second != task.id.str()) {
    return not_found("container " + task.container + " does not belong to task " + task.id.str());
  }
  containers::LogsRequest request;
  request.set_container(task.container);
  if (asked_.tail && !task.read) request.set_tail(*asked_.tail);
  Source source;
  source.view = SHOAL_TRY(containers_.logs().open(request));
  source.read = source.before = task.read.value_or(manager::LogPosition{task.id, {}, 0});
  sources_.push_back(std::move(source));
  return ok_status();
}

bool TaskLogs::Subscription::is_new(Source& source, const LogReader::Line& line) const {
  if (line.time < asked_.since || line.time < source.before.time) return false;
  return line.time != source.before.time || source.passed++ >= source.before.lines;
}

void TaskLogs::Subscription::fill(Source& source) {
  while (source.lines.empty() && !source.ended && !source.is_dry) {
    // What it says last is there before it is known to have ended.
    const bool runs = asked_.follow && source.view->may_run();
    std::vector<LogReader::Line> lines = source.view->reader().read();
    if (lines.empty()) {
      source.is_dry = true;
      source.ended = !runs;
    }
    for (LogReader::Line& line : lines) {
      if (is_new(source, line)) source.lines.push_back(std::move(line));
    }
  }
}

TaskLogs::Subscription::Source* TaskLogs::Subscription::earliest() {
  Source* out = nullptr;
  for (Source& source : sources_) {
    fill(source);
    if (source.lines.empty()) continue;
    if (out == nullptr || source.lines.front().time < out->lines.front().time) out = &source;
  }
  return out;
}

size_t TaskLogs::Subscription::add(Source& source, services::LogPiece& piece) {
  LogReader::Line line = std::move(source.lines.front());
  source.lines.pop_front();
  constexpr size_t kBesideText = 16;
  size_t size = line.text.size() + kBesideText;
  if (!source.place) {
    source.place = static_cast<uint32_t>(piece.tasks_size());
    piece.add_tasks()->set_task_id(source.read.task.str());
    const std::string& tag = source.view->tag();
    if (!tag.empty()) (*piece.mutable_tags())[source.read.task.str()] = tag;
    const std::string& details = source.view->details();
    if (!details.empty()) (*piece.mutable_details())[source.read.task.str()] = details;
    size += tag.size() + details.size();
  }
  const bool same = line.time == source.read.time;
  source.read = {source.read.task, line.time, same ? source.read.lines + 1 : 1};
  services::LogPosition& position = *piece.mutable_tasks(static_cast<int>(*source.place));
  position.set_time(source.read.time.nanoseconds);
  position.set_lines(source.read.lines);
  auto& out = *piece.add_lines();
  out.set_task(*source.place);
  out.set_time(line.time.nanoseconds);
  out.set_from_stderr(line.from_stderr);
  out.set_text(std::move(line.text));
  return size;
}

std::optional<dispatch::SendLogsRequest> TaskLogs::Subscription::next() {
  dispatch::SendLogsRequest out;
  out.set_errand(asked_.subscription);
  if (!std::exchange(opened_, true)) {
    if (const Status opened = open(); !opened) {
      out.set_error(opened.error().message);
      out.set_last(true);
      return out;
    }
  }
  for (Source& source : sources_) {
    source.is_dry = false;
    source.place.reset();
  }
  size_t bytes = 0;
  while (bytes < kPieceBytes) {
    Source* const source = earliest();
    if (source == nullptr) break;
    bytes += add(*source, *out.mutable_piece());
  }
  out.set_last(std::all_of(sources_.begin(), sources_.end(), [](const Source& source) {
    return source.ended && source.lines.empty();
  }));
  const auto now = std::chrono::steady_clock::now();
  if (bytes == 0 && !out.last() && now - said_ < kSignOfLife) return std::nullopt;
  said_ = now;
  return out;
}

// The crew's part.
struct TaskLogs::Look {
  TaskLogs* self;
  Lifetime::Watch alive;
  Containers& containers;
  Strand& strand;
  std::shared_ptr<Subscription> subscription;

  void operator()() const {
    if (alive.ended() || containers.is_stopping()) return;
    auto piece = subscription->next();
    if (!piece) {
      containers.crew().after(kLookAgain, *this);
      return;
    }
    strand.post([self = self, alive = alive, subscription = subscription,
                 piece = std::move(*piece)]() mutable {
      if (!alive.ended()) self->send(subscription, std::move(piece));
    });
  }
};

void TaskLogs::read(ReadLogs asked) {
  read_next(std::make_shared<Subscription>(containers_, std::move(asked), make_send_()));
}

void TaskLogs::read_next(const std::shared_ptr<Subscription>& subscription) {
  containers_.crew().post(Look{this, lifetime_.watch(), containers_, strand_, subscription});
}

void TaskLogs::send(const std::shared_ptr<Subscription>& subscription,
                    dispatch::SendLogsRequest piece) {
  const bool last = piece.last();
  subscription->send(std::move(piece),
                     [this, alive = lifetime_.watch(), subscription, last](const Status& taken) {
                       if (taken && !last && !alive.ended()) read_next(subscription);
                     });
}

}  // namespace shoal::worker
