#include "api/backend/audit.h"

#include <atomic>

#include "api/backend/audit_rules.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::api {
namespace {

#define SHOAL_AUDITED_NAME(id, ...) #id,
constexpr const char* kAuditedCallNames[] = {SHOAL_RPC_TABLE(SHOAL_AUDITED_NAME)};
#undef SHOAL_AUDITED_NAME

constexpr size_t kContainerIdDigits = 64;
constexpr std::chrono::seconds kCallerLife{1};

std::vector<std::string> lines_of_file(const std::string& path) {
  const Result<std::string> text = read_file(path);
  if (!text) return {};
  const std::vector<std::string_view> lines = split(*text, '\n');
  return {lines.begin(), lines.end()};
}

// A directory service could hang, so only local users get their names.
std::string local_user_name(const std::string& uid) {
  for (const std::string& line : lines_of_file("/etc/passwd")) {
    const std::vector<std::string_view> fields = split(line, ':');
    if (fields.size() > 2 && fields[2] == uid) return audit_word(fields[0]);
  }
  return audit_word(uid);
}

std::string read_caller(const LocalPeer& peer) {
  const std::string process = "/proc/" + std::to_string(peer.pid);
  const std::vector<std::string> name = lines_of_file(process + "/comm");
  std::string out =
      format("user={} uid={} pid={} process={}", local_user_name(std::to_string(peer.uid)),
             peer.uid, peer.pid, name.empty() ? "-" : audit_word(name[0]));
  // This is the user who logged in, also after sudo.
  const std::vector<std::string> login = lines_of_file(process + "/loginuid");
  if (!login.empty() && login[0] != std::to_string(UINT32_MAX))
    out += " login=" + local_user_name(login[0]);
  for (const std::string& line : lines_of_file(process + "/cgroup")) {
    const std::string path = line.substr(0, line.rfind(".scope"));
    const std::string id = path.substr(path.find_last_not_of("0123456789abcdef") + 1);
    if (id.size() == kContainerIdDigits) return out.append(" container=").append(id, 0, 12);
  }
  return out;
}

// A client that makes thousands of calls is looked up once a second.
std::string describe_caller(const LocalPeer& peer) {
  thread_local LocalPeer known;
  thread_local std::string fields;
  thread_local std::chrono::steady_clock::time_point expires;
  const auto now = std::chrono::steady_clock::now();
  if (peer != known || now >= expires) {
    known = peer;
    fields = read_caller(peer);
    expires = now + kCallerLife;
  }
  return fields;
}

// The caller is described at the start, because its process may be gone at the end.
struct AuditEntry {
  std::string call;
  std::string object;
  std::string caller;
  std::function<std::string()> names{};

  // An error's message may quote the request, so only its class is logged.
  void write(const Status& status, const std::string& id = "") const {
    write_result(status ? "ok" : to_string(status.error().code), id);
  }
  void write_result(std::string_view result, const std::string& id) const {
    std::string rest = id.empty() ? caller : caller + " id=" + id;
    if (const std::string found = names ? names() : ""; !found.empty()) rest += " name=" + found;
    log::audit("served a call call={} object={} result={} {}", call, object.empty() ? "-" : object,
               result, rest);
  }
};

template <typename CallOrStream>
std::optional<AuditEntry> audit_entry_of(const CallOrStream& call, const AuditNames& names) {
  if (!call.peer || !is_audited(call.method, *call.request)) return std::nullopt;
  return AuditEntry{kAuditedCallNames[static_cast<size_t>(call.method)],
                    audited_object(*call.request), describe_caller(*call.peer),
                    names.look_up(*call.request)};
}

class AuditedStream final : public rpc::Stream {
 public:
  AuditedStream(std::shared_ptr<rpc::Stream> inner, AuditEntry entry)
      : inner_(std::move(inner)), entry_(std::move(entry)) {
    method = inner_->method;
    request = inner_->request;
    caller = inner_->caller;
  }
  ~AuditedStream() override {
    if (!logged_) entry_.write_result("canceled", "");
  }

  void write(const google::protobuf::Message& piece, std::function<void()> written) override {
    inner_->write(piece, std::move(written));
  }
  void finish(const Status& status) override {
    if (!logged_.exchange(true)) entry_.write(status);
    inner_->finish(status);
  }
  void set_notice(const std::string& notice) override { inner_->set_notice(notice); }
  void on_gone(std::function<void()> gone) override { inner_->on_gone(std::move(gone)); }
  bool is_gone() override { return inner_->is_gone(); }

 private:
  const std::shared_ptr<rpc::Stream> inner_;
  const AuditEntry entry_;
  std::atomic<bool> logged_ = false;
};

}  // namespace

void audit_call(rpc::Call& call, const AuditNames& names) {
  std::optional<AuditEntry> entry = audit_entry_of(call, names);
  if (!entry) return;
  call.peer.reset();  // A route may pass the call on to the backend.
  call.done = [entry = *std::move(entry), response = call.response,
               done = std::move(call.done)](const Status& status) {
    entry.write(status, status ? audited_id(*response) : "");
    done(status);
  };
}

std::shared_ptr<rpc::Stream> audit_stream(std::shared_ptr<rpc::Stream> stream,
                                          const AuditNames& names) {
  std::optional<AuditEntry> entry = audit_entry_of(*stream, names);
  if (!entry) return stream;
  return std::make_shared<AuditedStream>(std::move(stream), *std::move(entry));
}

void audit_refusal(const LocalPeer& peer, std::string_view call, std::string_view object,
                   const Error& error) {
  audit_action(peer, call, audit_word(object), error);
}

void audit_action(const LocalPeer& peer, std::string_view action, const std::string& object,
                  const Status& result) {
  AuditEntry{std::string(action), object, describe_caller(peer)}.write(result);
}

}  // namespace shoal::api
