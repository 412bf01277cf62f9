// The routes that copy files from and to containers. Each call occupies a thread of the runtime's
// pool, and holds at most two chunks in memory.
#include <condition_variable>
#include <mutex>
#include <semaphore>

#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "containers/engine/containers.h"
#include "containers/files/container_files.h"

namespace shoal::api {
namespace {

using worker::ContainerFiles;

// This leaves most of the pool to other calls, however many clients stall.
constexpr ptrdiff_t kMaxCopies = 64;
using CopySlots = std::counting_semaphore<kMaxCopies>;

// Sends messages at the reader's pace. The next one is prepared while the last is on its way.
class CopySender {
 public:
  CopySender(const ContainerFiles& files, StreamPtr stream)
      : files_(files), stream_(std::move(stream)) {}

  Status send(const google::protobuf::Message& message) {
    SHOAL_TRY(flush());
    state_->writing = true;
    stream_->write(message, [state = state_] {
      const std::lock_guard lock(state->mutex);
      state->writing = false;
      state->written.notify_one();
    });
    return ok_status();
  }

  Status send_data(std::string_view data) {
    archives::ArchiveChunk chunk;
    chunk.set_data(data.data(), data.size());
    return send(chunk);
  }

  // Waits until the reader has taken the last message.
  Status flush() {
    constexpr std::chrono::milliseconds kCheckInterval{100};
    const auto begun = std::chrono::steady_clock::now();
    while (true) {
      if (stream_->is_gone()) return unavailable("the client has disconnected");
      SHOAL_TRY(files_.check(std::chrono::steady_clock::now() - begun));
      std::unique_lock lock(state_->mutex);
      if (state_->written.wait_for(lock, kCheckInterval, [&] { return !state_->writing; })) {
        return ok_status();
      }
    }
  }

 private:
  struct State {
    std::mutex mutex;  // guards `writing` while a write is pending
    std::condition_variable written;
    bool writing = false;
  };

  const ContainerFiles& files_;
  const StreamPtr stream_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

Status send_path(const ContainerFiles& files, const archives::PathRequest& request,
                 CopySender& sender) {
  const auto begin = [&](archives::PathStat stat) {
    archives::ArchiveChunk chunk;
    *chunk.mutable_stat() = std::move(stat);
    return sender.send(chunk);
  };
  return files.pack(request.path(), begin, std::bind_front(&CopySender::send_data, &sender));
}

Status send_root(const ContainerFiles& files, const archives::ContainerRequest&,
                 CopySender& sender) {
  SHOAL_TRY(sender.send(archives::ArchiveChunk()));
  return files.pack_root(std::bind_front(&CopySender::send_data, &sender));
}

Status send_changes(const ContainerFiles& files, const archives::ContainerRequest&,
                    CopySender& sender) {
  constexpr size_t kBatchBytes = 64U << 10;
  archives::ChangeBatch batch;
  size_t bytes = 0;
  SHOAL_TRY(files.list_changes([&](const std::string& path, archives::Change::Kind kind) -> Status {
    archives::Change& change = *batch.add_changes();
    change.set_path(path);
    change.set_kind(kind);
    bytes += path.size();
    if (bytes < kBatchBytes) return ok_status();
    bytes = 0;
    return sender.send(std::exchange(batch, {}));
  }));
  return sender.send(batch);
}

// Runs `Result work(const ContainerFiles&)` on the pool. `done` gets the result after the container
// has been released.
template <typename Work, typename Done>
void run_copy(worker::Containers& runtime, const std::shared_ptr<CopySlots>& slots,
              const std::string& container, bool with_mounts, const Work& work, const Done& done) {
  if (!slots->try_acquire()) {
    return done(resource_exhausted("this daemon has reached the limit of " +
                                   std::to_string(kMaxCopies) + " concurrent copies: try again"));
  }
  const auto job = [&runtime, slots, container, with_mounts, work, done] {
    auto result = [&]() -> std::invoke_result_t<Work, const ContainerFiles&> {
      const auto files = SHOAL_TRY(runtime.files().open(container, with_mounts));
      return work(*files);
    }();
    slots->release();
    done(std::move(result));
  };
  if (!runtime.crew().post(job)) done(stopping_error());
}

}  // namespace

void add_archive_routes(Routes& routes, worker::Containers& runtime) {
  const auto slots = std::make_shared<CopySlots>(kMaxCopies);
  routes.add(rpc::kStatPath, [&runtime, slots](const auto& request, const auto& reply) {
    const auto work = [&request](const ContainerFiles& files) {
      return files.stat(request.path());
    };
    run_copy(runtime, slots, request.container(), true, work, reply);
  });
  routes.add(rpc::kPutArchive, [&runtime, slots](const auto& request, const auto& reply) {
    const auto work =
        [&request](const ContainerFiles& files) -> Result<archives::PutArchiveResponse> {
      SHOAL_TRY(files.extract(request));
      return archives::PutArchiveResponse();
    };
    run_copy(runtime, slots, request.container(), true, work, reply);
  });
  const auto add_download = [&](const auto& method, bool with_mounts, auto send) {
    routes.add_stream(method, [=, &runtime](const auto& request, const StreamPtr& stream) {
      // The request lives as long as the stream.
      const auto work = [&request, stream, send](const ContainerFiles& files) -> Status {
        CopySender sender(files, stream);
        SHOAL_TRY(send(files, request, sender));
        return sender.flush();
      };
      run_copy(runtime, slots, request.container(), with_mounts, work,
               [stream](const Status& status) { stream->finish(status); });
    });
  };
  add_download(rpc::kGetArchive, true, send_path);
  add_download(rpc::kExportContainer, true, send_root);
  add_download(rpc::kListChanges, false, send_changes);
}

}  // namespace shoal::api
