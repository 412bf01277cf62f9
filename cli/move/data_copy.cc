#include "cli/move/data_copy.h"

#include <chrono>

#include "api/view/container_view.h"
#include "base/types/format.h"
#include "cli/migrate/fleet.h"
#include "cli/migrate/remote_step.h"

namespace shoal::cli::moves {
namespace {

using migrate::at;
using migrate::items_at;
using migrate::number_at;
using migrate::RemoteStep;
using migrate::step_named;
using migrate::text_at;
using namespace std::chrono_literals;

constexpr std::chrono::seconds kCopyReportInterval = 10s;
// tar may read a large sparse file for a long time before it sends any of it.
constexpr std::chrono::minutes kMaxSenderSilence = 10min;

Value report_in(const Value& output, const std::string& name) {
  const Value* const report = at(output, "Storage").find(name);
  return report == nullptr ? Value() : *report;
}

template <typename T>
Result<T> on_host(const std::string& host, Result<T> result) {
  return result ? std::move(result) : Result<T>(result.error().wrap(host));
}

}  // namespace

Result<Value> DataCopy::ask(const Node& node, const Value& step, const std::string& stream) {
  Result<RemoteStep> started = RemoteStep::start(client_, node.id(), step, stream);
  return on_host(node.hostname(), started ? started->finish() : Result<Value>(started.error()));
}

Result<Value> DataCopy::examine(const Node& node, const std::string& (Storage::*name)() const) {
  Value names = Value::array();
  for (const Storage& storage : plan_.storage()) names.push((storage.*name)());
  return ask(node, step_named("examine-storage", {{"Storage", names}}));
}

Result<std::vector<DataCopy::Item>> DataCopy::choose(bool stopped) {
  const Value sources = SHOAL_TRY(examine(plan_.from(), &Storage::source));
  const Value targets = SHOAL_TRY(examine(plan_.to(), &Storage::target));
  std::vector<Item> items;
  for (const Storage& storage : plan_.storage()) {
    Value original = report_in(sources, storage.source());
    StorageChoice choice = SHOAL_TRY(choose_for_storage(
        plan_, storage, original, report_in(targets, storage.target()), stopped));
    items.push_back({&storage, std::move(original), std::move(choice)});
  }
  return items;
}

Status DataCopy::check() {
  SHOAL_TRY(choose(false));
  return ok_status();
}

Status DataCopy::transfer(const Item& item) {
  const std::string& from = plan_.from().hostname();
  const std::string& to = plan_.to().hostname();
  const Value receive = step_named("receive-storage",
                                   {{"Name", item.storage->target()}, {"Original", item.original}});
  const Value send = step_named("send-storage", {{"Name", item.storage->source()}});
  RemoteStep receiver =
      SHOAL_TRY(on_host(to, RemoteStep::start(client_, plan_.to().id(), receive, stream_name())));
  RemoteStep sender =
      SHOAL_TRY(on_host(from, RemoteStep::start(client_, plan_.from().id(), send, stream_name())));
  auto heard = std::chrono::steady_clock::now();
  auto reported = heard;
  for (uint64_t bytes = 0; !sender.has_ended();) {
    const std::string chunk = SHOAL_TRY(on_host(from, sender.read()));
    if (const Status written = receiver.write(chunk); !written) return written.error().wrap(to);
    // After a success, the sender has only the padding of its archive left.
    if (receiver.has_ended()) SHOAL_TRY(on_host(to, receiver.finish()));
    bytes += chunk.size();
    const auto now = std::chrono::steady_clock::now();
    if (!chunk.empty()) heard = now;
    if (now - heard > kMaxSenderSilence) {
      return deadline_exceeded(from + " has sent nothing for 10 minutes");
    }
    if (now - reported < kCopyReportInterval) continue;
    reported = now;
    say_("  " + rough_size(bytes) + " so far");
  }
  SHOAL_TRY(on_host(from, sender.finish()));
  SHOAL_TRY(on_host(to, receiver.finish()));
  return ok_status();
}

Status DataCopy::check_originals(const std::vector<Item>& items) {
  const Value sources = SHOAL_TRY(examine(plan_.from(), &Storage::source));
  for (const Item& item : items) {
    if (!item.choice.copies || item.storage->read_only()) continue;
    const Value now = report_in(sources, item.storage->source());
    if (text_at(now, "Fingerprint") == text_at(item.original, "Fingerprint") &&
        items_at(now, "Users").empty()) {
      continue;
    }
    return conflict(format("another process on {} has used {} during the copy",
                           plan_.from().hostname(), storage_text(item.storage->source())));
  }
  return ok_status();
}

Status DataCopy::run() {
  const std::vector<Item> items = SHOAL_TRY(choose(true));
  for (const Item& item : items) {
    if (!item.choice.note.empty()) say_(item.choice.note);
    if (!item.choice.copies) continue;
    const std::string what = storage_text(item.storage->source());
    say_(format("Copying {} ({})", what, rough_size(number_at(item.original, "Bytes"))));
    if (const Status sent = transfer(item); !sent) return sent.error().wrap("cannot copy " + what);
  }
  SHOAL_TRY(check_originals(items));
  for (const Item& item : items) {
    if (!item.choice.copies) continue;
    const Value step = step_named("install-storage",
                                  {{"Name", item.storage->target()}, {"Original", item.original}});
    const std::string note = text_at(SHOAL_TRY(ask(plan_.to(), step)), "Note");
    if (!note.empty()) say_(plan_.to().hostname() + ": " + note);
  }
  return ok_status();
}

void DataCopy::discard() {
  Value names = Value::array();
  for (const Storage& storage : plan_.storage()) names.push(storage.target());
  // The next attempt removes what this step cannot.
  (void)ask(plan_.to(), step_named("discard-storage", {{"Storage", names}}), stream_name());
}

}  // namespace shoal::cli::moves
