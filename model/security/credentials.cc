#include "model/security/credentials.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <list>
#include <mutex>
#include <unordered_map>

#include "base/runtime/files.h"
#include "base/types/check.h"
#include "model/security/x509.h"

namespace shoal::manager {
namespace {

using grpc::experimental::CertificateProviderInterface;
using grpc::experimental::FileWatcherCertificateProvider;
using grpc::experimental::HostNameCertificateVerifier;
using grpc::experimental::NoOpCertificateVerifier;
using grpc::experimental::StaticDataCertificateProvider;
using grpc::experimental::TlsChannelCredentialsOptions;

constexpr unsigned kReloadSeconds = 5;      // how soon a renewed certificate is used
constexpr int kMaxMessageBytes = 16 << 20;  // a complete assignment of a large cluster
// A ping when nothing was heard for so long: not while a session's stream is silent
// (worker/session/session.h). That a host is gone is noticed earlier, by gossip (Session::doubt)
// and by raft (LeaderCalls), and calls have deadlines.
constexpr int kKeepaliveMs = 60'000;
constexpr int kKeepaliveAnswerMs = 2'000;
constexpr int kStreamWindowBytes = 1 << 20;
constexpr int kReconnectMinMs = 100;
constexpr int kReconnectMaxMs = 1'000;
// For TCP, TLS and HTTP/2 together, which take three round trips. This does not delay reconnection
// after a partition: gRPC sets TCP_USER_TIMEOUT to kKeepaliveAnswerMs, which ends an attempt whose
// packets get no answer.
constexpr int kConnectTimeoutMs = 10'000;
// Certificates that call: the nodes', and their next ones.
constexpr size_t kMaxKnownCertificates = 4096;

// With a thread that looks at the files.
std::shared_ptr<CertificateProviderInterface> provider_of(const IdentityFiles& files) {
  return std::make_shared<FileWatcherCertificateProvider>(files.private_key, files.certificate,
                                                          files.root_certificate, kReloadSeconds);
}

TlsChannelCredentialsOptions options_of_node(const IdentityFiles& files) {
  TlsChannelCredentialsOptions options;
  options.set_certificate_provider(provider_of(files));
  options.watch_root_certs();
  options.watch_identity_key_cert_pairs();
  options.set_certificate_verifier(std::make_shared<HostNameCertificateVerifier>());
  return options;
}

std::shared_ptr<grpc::Channel> channel_with(const TlsChannelCredentialsOptions& options,
                                            const std::string& address,
                                            int max_message_bytes = kMaxMessageBytes) {
  grpc::ChannelArguments arguments;
  arguments.SetSslTargetNameOverride(kManagerServerName);
  arguments.SetMaxReceiveMessageSize(max_message_bytes);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveAnswerMs);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectMinMs);
  // Despite its name, this argument is the timeout of one connection attempt.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectTimeoutMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kReconnectMaxMs);
  // Who calls tries again itself, and says so (LeaderCalls, SessionClient).
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  // Channels to one address with different identities must not share a connection.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // No pings that measure the bandwidth, one for each burst of messages; windows large enough.
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kStreamWindowBytes);
  // A proxy named in the environment is for the web, not for the cluster.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return grpc::CreateCustomChannel(address, grpc::experimental::TlsCredentials(options), arguments);
}

std::string content_of(const std::string& path) {
  const Result<std::string> content = read_file(path);
  return content ? *content : "";
}

// The identity of one listening port. gRPC calls fetch() before each handshake, one at a time.
struct ServerIdentity {
  IdentityFiles files;
  std::string loaded;  // the content of the files that gRPC uses

  static grpc_ssl_certificate_config_reload_status fetch(
      void* data, grpc_ssl_server_certificate_config** config) {
    auto& self = *static_cast<ServerIdentity*>(data);
    const std::string key = content_of(self.files.private_key);
    const std::string chain = content_of(self.files.certificate);
    const std::string roots = content_of(self.files.root_certificate);
    std::string content = key + chain + roots;
    // The files are replaced one after the other, so the key may be newer than the certificate.
    if (content == self.loaded || roots.empty() || !check_key_matches(chain, key)) {
      return self.loaded.empty() ? GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_FAIL
                                 : GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    }
    const grpc_ssl_pem_key_cert_pair pair{key.c_str(), chain.c_str()};
    *config = grpc_ssl_server_certificate_config_create(roots.c_str(), &pair, 1);
    self.loaded = std::move(content);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }
};

// gRPC's file watcher would accept a retired root for some more seconds, and its C++ API offers no
// other way to replace a server's certificate.
class ReloadingCredentials final : public grpc::ServerCredentials {
 public:
  explicit ReloadingCredentials(IdentityFiles files) : files_(std::move(files)) {}

  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {
    SHOAL_CHECK(false, "the cluster port authenticates by certificate only");
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    // gRPC does not say when it has stopped using an identity, so each stays until the process
    // ends.
    static std::mutex mutex;  // guards identities
    static auto& identities = *new std::list<ServerIdentity>;
    const std::lock_guard lock(mutex);
    identities.push_back({files_, {}});
    grpc_server_credentials* const credentials = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY, ServerIdentity::fetch,
            &identities.back()));
    const int port = grpc_server_add_http2_port(server, address.c_str(), credentials);
    grpc_server_credentials_release(credentials);
    return port;
  }

  IdentityFiles files_;
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> server_credentials(const IdentityFiles& files) {
  return std::make_shared<ReloadingCredentials>(files);
}

std::shared_ptr<grpc::Channel> manager_channel(const IdentityFiles& files,
                                               const std::string& address) {
  return channel_with(options_of_node(files), address);
}

std::shared_ptr<grpc::Channel> forwarding_channel(const IdentityFiles& files,
                                                  const std::string& address) {
  constexpr int kNoLimit = -1;
  return channel_with(options_of_node(files), address, kNoLimit);
}

std::shared_ptr<grpc::Channel> joining_channel(const std::string& root_certificate,
                                               const std::string& address) {
  TlsChannelCredentialsOptions options;
  options.set_certificate_provider(
      std::make_shared<StaticDataCertificateProvider>(root_certificate));
  options.watch_root_certs();
  options.set_certificate_verifier(std::make_shared<HostNameCertificateVerifier>());
  return channel_with(options, address);
}

std::shared_ptr<grpc::Channel> unverified_channel(const std::string& address) {
  TlsChannelCredentialsOptions options;
  // gRPC needs a root certificate even if it verifies nothing. By default it loads the system's,
  // and cannot connect from a host that has none. Any certificate will do.
  if (const auto unused = make_root_ca(WallTime{})) {
    options.set_certificate_provider(
        std::make_shared<StaticDataCertificateProvider>(unused->certificate));
    options.watch_root_certs();
  }
  options.set_verify_server_certs(false);
  options.set_check_call_host(false);
  options.set_certificate_verifier(std::make_shared<NoOpCertificateVerifier>());
  return channel_with(options, address);
}

// Parsing one costs more than a call, and a connection shows the same one with every call.
Caller caller_with(const std::string& certificate) {
  static std::mutex mutex;  // guards known
  static std::unordered_map<std::string, Caller> known;
  {
    const std::lock_guard lock(mutex);
    if (const auto found = known.find(certificate); found != known.end()) return found->second;
  }
  Caller caller;
  const auto info = read_certificate(certificate);
  if (info) {  // else: signed by our root, but not a node's: no claims
    caller.authenticated = true;
    caller.node = info->claims.node;
    caller.cluster = info->claims.cluster;
    caller.role = info->claims.role;
  }
  const std::lock_guard lock(mutex);
  if (known.size() >= kMaxKnownCertificates) known.clear();
  known.emplace(certificate, caller);
  return caller;
}

Caller caller_of(const grpc::ServerContextBase& context) {
  const auto auth = context.auth_context();
  if (!auth || !auth->IsPeerAuthenticated()) return {};
  return caller_with(peer_certificate(auth));
}

std::string peer_certificate(const std::shared_ptr<const grpc::AuthContext>& auth) {
  if (!auth) return {};
  const auto values = auth->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
  if (values.size() != 1) return {};
  return {values[0].data(), values[0].size()};
}

}  // namespace shoal::manager
