#include "vxlan/filter/filter.h"

#include "vxlan/filter/dns_table.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/nft_encode.h"

namespace shoal::vxlan {
namespace {

constexpr TableId kHostId{TableFamily::kInet, kHostTable};
constexpr TableId kPortsId{TableFamily::kInet, kPortsTable};

Status commit_rules(NetfilterSocket& socket, const nft::Transaction& transaction) {
  const TableId& table =
      transaction.added.empty() ? transaction.removed.front() : transaction.added.front().id;
  const Status done = socket.commit(nft::encode(transaction), table.str());
  if (done.ok()) return done;
  // ENOENT means a missing kernel module or interface here, and not that the table is gone.
  const bool lacks = done.error().code == ErrorClass::kNotFound;
  return unimplemented(
      done.error().message +
      (lacks ? " (a kernel module or an interface that its rules need is missing)" : ""));
}

Result<std::string> fingerprint(NetfilterSocket& socket, std::span<const TableId> tables) {
  std::string out;
  for (const TableId& table : tables) out += SHOAL_TRY(socket.read_table(table)).fingerprint();
  return out;
}

Result<bool> holds(NetfilterSocket& socket, const nft::Table& table) {
  const nft::Listing wanted = nft::Listing::of(table);
  return SHOAL_TRY(socket.read_table(table.id, false, wanted.chain_names())).matches(wanted);
}

// Succeeds only if the table is in place afterwards.
Status replace_and_verify(const NamespaceFd& space, const nft::Table& table) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(space));
  SHOAL_TRY(commit_rules(socket, nft::Transaction::replacing(table)));
  if (SHOAL_TRY(holds(socket, table))) return ok_status();
  return internal_error("nftables table " + table.id.str() +
                        " differs from what Shoal just wrote: another program is changing it; find "
                        "that program with `nft monitor`");
}

}  // namespace

Result<std::string> run_rules(const NamespaceFd& space, const nft::Transaction& transaction,
                              std::span<const TableId> tables) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(space));
  SHOAL_TRY(commit_rules(socket, transaction));
  return fingerprint(socket, tables);
}

Result<std::string> list_rules(const NamespaceFd& space, std::span<const TableId> tables) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(space));
  return fingerprint(socket, tables);
}

Result<bool> has_table(const NamespaceFd& space, const nft::Table& table) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(space));
  return holds(socket, table);
}

Status remove_table(const NamespaceFd& space, const TableId& table) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(space));
  if (!SHOAL_TRY(socket.read_table(table)).exists()) return ok_status();
  return commit_rules(socket, nft::Transaction::removing(table));
}

Result<bool> apply_dns_redirect(const NamespaceFd& space, uint16_t port) {
  const nft::Table table = render_dns_table(port);
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(space));
  if (SHOAL_TRY(holds(socket, table))) return false;
  SHOAL_TRY(commit_rules(socket, nft::Transaction::replacing(table)));
  return true;
}

Status remove_dns_redirect(const NamespaceFd& space) {
  return remove_table(space, {TableFamily::kIp, kDnsTable});
}

Result<std::string> replace_host_table(const NamespaceFd& host, const HostTable& table) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(host));
  SHOAL_TRY(commit_rules(socket, render_host_table(table)));
  return SHOAL_TRY(socket.read_table(kHostId, true)).fingerprint();
}

Result<std::string> list_host_table(const NamespaceFd& host) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(host));
  return SHOAL_TRY(socket.read_table(kHostId, true)).fingerprint();
}

Result<std::string> replace_ports_table(const NamespaceFd& host,
                                        std::span<const PortForward> forwards) {
  return run_rules(host, nft::Transaction::replacing(render_ports_table(forwards)), {&kPortsId, 1});
}

Result<std::string> list_ports_table(const NamespaceFd& host) {
  return list_rules(host, {&kPortsId, 1});
}

Status remove_ports_table(const NamespaceFd& host) { return remove_table(host, kPortsId); }

Status replace_barrier(const NamespaceFd& host, uint16_t port, const std::set<Vni>& vnis) {
  return replace_and_verify(host, render_barrier(port, vnis));
}

Result<bool> has_barrier(const NamespaceFd& host, uint16_t port) {
  return has_table(host, render_barrier(port, {}));
}

Status remove_barrier(const NamespaceFd& host) {
  return remove_table(host, {TableFamily::kInet, kBarrierTable});
}

Status replace_esp_table(const NamespaceFd& host) {
  return replace_and_verify(host, render_esp_table());
}

Result<bool> has_esp_table(const NamespaceFd& host) { return has_table(host, render_esp_table()); }

Status remove_esp_table(const NamespaceFd& host) {
  return remove_table(host, {TableFamily::kInet, kEspTable});
}

Status keep_user_table(const NamespaceFd& host, bool wanted) {
  const nft::Table table = render_user_table();
  const nft::Listing untouched = nft::Listing::of(table);
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(host));
  const nft::Listing listed =
      SHOAL_TRY(socket.read_table(table.id, false, untouched.chain_names()));
  if (wanted) return listed.exists() ? ok_status() : commit_rules(socket, {{}, {table}});
  if (!listed.matches(untouched) || listed.has_comment()) return ok_status();
  const Status removed = socket.commit(nft::encode_removal_if_empty(table), table.id.str());
  // EBUSY: the user has just written into it.
  return removed.ok() || removed.error().code == ErrorClass::kConflict ? ok_status() : removed;
}

}  // namespace shoal::vxlan
// BEGIN libnftables
#include <nftables/libnftables.h>
#include <sched.h>
#include <unistd.h>

#include <cstring>
#include <mutex>

#include "vxlan/filter/foreign.h"
#include "vxlan/filter/legacy.h"
namespace shoal::vxlan {
namespace {
struct FreeContext {
  void operator()(nft_ctx* context) const { nft_ctx_free(context); }
};

// One at a time in a process: libnftables keeps a namespace's generation and names of links in
// globals. Two threads would list each other's names, or begin anew for each other without end.
class Context {
 public:
  Context() : turn_(guard()), context_(nft_ctx_new(NFT_CTX_DEFAULT)) {}
  nft_ctx* get() const { return context_.get(); }

 private:
  static std::mutex& guard() {
    static std::mutex one;
    return one;
  }

  std::unique_lock<std::mutex> turn_;
  std::unique_ptr<nft_ctx, FreeContext> context_;
};

// libnftables waits with select(), which ends the process at descriptors from 1024 on: a host with
// hundreds of endpoints has them. This thread, which run_in_namespace() made, gets a table of its
// own, empty but for the standard ones; the process's stays as it is.
Status leave_descriptors_behind() {
  constexpr unsigned kFirst = 3;
  if (unshare(CLONE_FILES) == 0 && close_range(kFirst, ~0U, 0) == 0) return ok_status();
  return internal_error(std::string("cannot unshare the file descriptor table for nftables: ") +
                        std::strerror(errno));
}

constexpr unsigned kWithoutElements = NFT_CTX_OUTPUT_NUMERIC_ALL | NFT_CTX_OUTPUT_TERSE;
// A context's socket belongs to the namespace of the thread that makes it.
Result<Context> make_context() {
  SHOAL_TRY(leave_descriptors_behind());
  Context context;
  if (context.get() == nullptr) {
    return unimplemented("cannot open nftables: check that the kernel has the nf_tables module");
  }
  nft_ctx_buffer_output(context.get());
  nft_ctx_buffer_error(context.get());
  nft_ctx_output_set_flags(context.get(), NFT_CTX_OUTPUT_NUMERIC_ALL);
  return context;
}

Status run_script(nft_ctx* context, const std::string& script, const std::string& what) {
  if (nft_run_cmd_from_buffer(context, script.c_str()) == 0) return ok_status();
  std::string said = nft_ctx_get_error_buffer(context);
  // nft repeats the script below the message; the first line says it.
  said.resize(said.find('\n') == std::string::npos ? said.size() : said.find('\n'));
  return unimplemented("nftables refused " + what + ": " + said);
}

// Empty when there is no such table.
std::string list_table(nft_ctx* context, const std::string& table) {
  const std::string command = "list table " + table;
  if (nft_run_cmd_from_buffer(context, command.c_str()) != 0) {
    nft_ctx_get_error_buffer(context);  // reading it empties it
    return {};
  }
  return nft_ctx_get_output_buffer(context);
}

void judge(const std::string& table, const std::string& listing,
           const std::set<std::string>& bridges, std::vector<std::string>& out) {
  const std::set<std::string> dropped = dropped_by(listing, bridges);
  if (!dropped.empty()) out.push_back(explain_drop(table, listing, dropped));
}

}  // namespace

Result<std::vector<std::string>> find_foreign_drops(const NamespaceFd& host,
                                                    const std::set<std::string>& bridges) {
  std::vector<std::string> out;
  SHOAL_TRY(run_in_namespace(host, [&]() -> Status {
    const Context context = SHOAL_TRY(make_context());
    nft_ctx_output_set_flags(context.get(), kWithoutElements);
    SHOAL_TRY(run_script(context.get(), "list chains", "to list the host's chains"));
    const std::string chains = nft_ctx_get_output_buffer(context.get());
    for (const std::string& table : forwarding_tables(chains)) {
      judge(table, list_table(context.get(), table), bridges, out);
    }
    return ok_status();
  }));
  return out;
}

Result<std::vector<std::string>> find_legacy_drops(const NamespaceFd& host,
                                                   const std::set<std::string>& bridges) {
  std::vector<std::string> out;
  SHOAL_TRY(run_in_namespace(host, [&]() -> Status {
    judge("ip filter (iptables-legacy)", SHOAL_TRY(list_legacy_here(Family::kV4)), bridges, out);
    judge("ip6 filter (iptables-legacy)", SHOAL_TRY(list_legacy_here(Family::kV6)), bridges, out);
    return ok_status();
  }));
  return out;
}

}  // namespace shoal::vxlan
