#include "model/security/x509.h"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <vector>

#include "base/types/format.h"

namespace shoal::manager {
namespace {

constexpr Duration kRootValidity = std::chrono::hours(24 * 7300);  // 20 years, as Swarm's
// 2026-01-01. A clock that reads less is wrong, and the root must outlast its correction.
constexpr WallTime kEarliestIssue{1'767'225'600LL * 1'000'000'000};
constexpr size_t kMaxPem = 64 * 1024;
constexpr char kRootName[] = "shoal-ca";
constexpr char kWorkerUnit[] = "shoal-worker";

template <auto Free>
struct Deleter {
  template <typename T>
  void operator()(T* pointer) const {
    Free(pointer);
  }
};
using BioPtr = std::unique_ptr<BIO, Deleter<BIO_free_all>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY_free>>;
using CertPtr = std::unique_ptr<X509, Deleter<X509_free>>;
using RequestPtr = std::unique_ptr<X509_REQ, Deleter<X509_REQ_free>>;
using ExtensionPtr = std::unique_ptr<X509_EXTENSION, Deleter<X509_EXTENSION_free>>;
using StorePtr = std::unique_ptr<X509_STORE, Deleter<X509_STORE_free>>;
using StoreContextPtr = std::unique_ptr<X509_STORE_CTX, Deleter<X509_STORE_CTX_free>>;
using DigestPtr = std::unique_ptr<EVP_MD_CTX, Deleter<EVP_MD_CTX_free>>;

Error openssl_error(std::string_view what) {
  char text[256] = "unknown reason";
  const unsigned long code = ERR_get_error();
  if (code != 0) ERR_error_string_n(code, text, sizeof text);
  ERR_clear_error();
  return internal_error(std::string(what) + ": " + text);
}

Result<BioPtr> memory_bio(std::string_view pem, std::string_view what) {
  if (pem.size() > kMaxPem) return invalid_argument(std::string(what) + " is too large");
  return BioPtr(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}

std::string bio_text(BIO* bio) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio, &data);
  return std::string(data, static_cast<size_t>(size));
}

template <typename F>
Result<std::string> to_pem(F write) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  if (!bio || write(bio.get()) != 1) return openssl_error("cannot encode PEM");
  return bio_text(bio.get());
}

Result<std::string> key_pem(EVP_PKEY* key) {
  return to_pem([&](BIO* bio) {
    return PEM_write_bio_PKCS8PrivateKey(bio, key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

Result<std::string> certificate_pem(X509* certificate) {
  return to_pem([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate); });
}

Result<CertPtr> parse_certificate(std::string_view pem) {
  const BioPtr bio = SHOAL_TRY(memory_bio(pem, "the certificate"));
  CertPtr certificate(PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr));
  if (!certificate) {
    ERR_clear_error();
    return invalid_argument("not a PEM certificate");
  }
  return certificate;
}

Result<std::vector<CertPtr>> parse_certificates(std::string_view pem) {
  const BioPtr bio = SHOAL_TRY(memory_bio(pem, "the certificate"));
  std::vector<CertPtr> out;
  while (X509* next = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)) {
    out.emplace_back(next);
  }
  ERR_clear_error();
  if (out.empty()) return invalid_argument("not a PEM certificate");
  return out;
}

Result<KeyPtr> parse_key(std::string_view pem) {
  const BioPtr bio = SHOAL_TRY(memory_bio(pem, "the private key"));
  KeyPtr key(PEM_read_bio_PrivateKey(bio.get(), nullptr, nullptr, nullptr));
  if (!key) {
    ERR_clear_error();
    return invalid_argument("not a PEM private key");
  }
  return key;
}

Result<KeyPtr> new_key() {
  KeyPtr key(EVP_EC_gen("P-256"));
  if (!key) return openssl_error("cannot generate a P-256 key");
  return key;
}

Status add_extension(X509* certificate, X509* issuer, int nid, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const ExtensionPtr extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()));
  if (!extension || X509_add_ext(certificate, extension.get(), -1) != 1) {
    return openssl_error("cannot add a certificate extension");
  }
  return ok_status();
}

Status add_name(X509_NAME* name, const char* field, const std::string& value) {
  if (X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(value.data()),
                                 static_cast<int>(value.size()), -1, 0) != 1) {
    return openssl_error("cannot set a certificate name");
  }
  return ok_status();
}

// A certificate with version, random serial, validity and public key set.
Result<CertPtr> blank_certificate(EVP_PKEY* public_key, WallTime from, WallTime to) {
  CertPtr certificate(X509_new());
  unsigned char serial[16];
  if (!certificate || RAND_bytes(serial, sizeof serial) != 1) {
    return openssl_error("cannot create a certificate");
  }
  serial[0] &= 0x7f;  // serial numbers are positive
  BIGNUM* number = BN_bin2bn(serial, sizeof serial, nullptr);
  BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate.get()));
  BN_free(number);
  X509_set_version(certificate.get(), X509_VERSION_3);
  ASN1_TIME_set(X509_getm_notBefore(certificate.get()),
                static_cast<time_t>(from.nanoseconds / 1'000'000'000));
  ASN1_TIME_set(X509_getm_notAfter(certificate.get()),
                static_cast<time_t>(to.nanoseconds / 1'000'000'000));
  if (X509_set_pubkey(certificate.get(), public_key) != 1) {
    return openssl_error("cannot set a certificate's key");
  }
  return certificate;
}

std::string name_entry(const X509_NAME* name, int nid) {
  const int index = X509_NAME_get_index_by_NID(name, nid, -1);
  if (index < 0 || X509_NAME_get_index_by_NID(name, nid, index) >= 0)
    return "";  // none, or several
  const ASN1_STRING* value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, index));
  return std::string(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                     static_cast<size_t>(ASN1_STRING_length(value)));
}

WallTime wall_time(const ASN1_TIME* time) {
  std::tm parts{};
  ASN1_TIME_to_tm(time, &parts);
  // The dates of a stranger's certificate may not fit into WallTime.
  constexpr int64_t kMaxSeconds = INT64_MAX / 2'000'000'000;
  return {std::clamp<int64_t>(timegm(&parts), -kMaxSeconds, kMaxSeconds) * 1'000'000'000};
}

const char* unit_of(Role role) { return role == Role::kManager ? kManagerServerName : kWorkerUnit; }

const unsigned char* bytes_in(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Returns a CA certificate for `key`. A null `issuer` makes it self-signed. It is valid from 1970,
// so that a cluster that was created under a wrong clock survives the correction.
Result<std::string> ca_certificate(const std::string& name, EVP_PKEY* key, X509* issuer,
                                   EVP_PKEY* issuer_key, WallTime now) {
  const CertPtr certificate =
      SHOAL_TRY(blank_certificate(key, WallTime{}, std::max(now, kEarliestIssue) + kRootValidity));
  X509* const raw = certificate.get();
  if (issuer == nullptr) issuer = raw;
  SHOAL_TRY(add_name(X509_get_subject_name(raw), "CN", name));
  X509_set_issuer_name(raw, X509_get_subject_name(issuer));
  SHOAL_TRY(add_extension(raw, issuer, NID_basic_constraints, "critical,CA:TRUE"));
  SHOAL_TRY(add_extension(raw, issuer, NID_key_usage, "critical,keyCertSign,cRLSign"));
  SHOAL_TRY(add_extension(raw, issuer, NID_subject_key_identifier, "hash"));
  if (issuer != raw) SHOAL_TRY(add_extension(raw, issuer, NID_authority_key_identifier, "keyid"));
  if (X509_sign(raw, issuer_key, EVP_sha256()) == 0) {
    return openssl_error("cannot sign a certificate");
  }
  return certificate_pem(raw);
}

Status check_date(const X509* certificate, std::string_view name, WallTime now,
                  std::string_view clock) {
  const WallTime not_before = wall_time(X509_get0_notBefore(certificate));
  const WallTime not_after = wall_time(X509_get0_notAfter(certificate));
  if (now >= not_before && now < not_after) return ok_status();
  const std::string problem = now < not_before ? " is not valid before " + date_text(not_before)
                                               : " expired at " + date_text(not_after);
  return unauthenticated(std::string(name) + problem + ", and " + std::string(clock) + " read " +
                         date_text(now));
}

// Ignores the dates if `now` is absent.
Status verify_chain(std::string_view certificate, std::string_view roots,
                    std::optional<WallTime> now) {
  const CertPtr leaf = SHOAL_TRY(parse_certificate(certificate));
  const std::vector<CertPtr> trusted = SHOAL_TRY(parse_certificates(roots));
  const StorePtr store(X509_STORE_new());
  const StoreContextPtr context(X509_STORE_CTX_new());
  const auto add = [&](const CertPtr& root) {
    return X509_STORE_add_cert(store.get(), root.get());
  };
  if (!store || !context || !std::ranges::all_of(trusted, add) ||
      X509_STORE_CTX_init(context.get(), store.get(), leaf.get(), nullptr) != 1) {
    return openssl_error("cannot verify a certificate");
  }
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_NO_CHECK_TIME);
  if (X509_verify_cert(context.get()) != 1) {
    const std::string why = X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get()));
    ERR_clear_error();
    return unauthenticated("the certificate is not valid: " + why);
  }
  if (!now) return ok_status();
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(context.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    const char* const name = i == 0 ? "the certificate" : "the root CA certificate";
    SHOAL_TRY(check_date(sk_X509_value(chain, i), name, *now, "this host's clock"));
  }
  return ok_status();
}

// The label keeps the signature from being valid in TLS, which uses the same key.
std::string recovery_message(std::string_view challenge, std::string_view csr) {
  return "shoal certificate recovery " + std::to_string(challenge.size()) + " " +
         std::string(challenge) + std::string(csr);
}

}  // namespace

Result<KeyPair> make_root_ca(WallTime now) {
  const KeyPtr key = SHOAL_TRY(new_key());
  KeyPair out;
  out.certificate = SHOAL_TRY(ca_certificate(kRootName, key.get(), nullptr, key.get(), now));
  out.private_key = SHOAL_TRY(key_pem(key.get()));
  return out;
}

Result<CaRotation> make_next_root(const KeyPair& current, WallTime now) {
  const CertPtr issuer = SHOAL_TRY(parse_certificate(current.certificate));
  const KeyPtr issuer_key = SHOAL_TRY(parse_key(current.private_key));
  const KeyPtr key = SHOAL_TRY(new_key());
  // TLS libraries look issuers up by name, so the two roots must not share one.
  uint64_t suffix = 0;
  if (RAND_bytes(reinterpret_cast<unsigned char*>(&suffix), sizeof suffix) != 1) {
    return openssl_error("cannot create a certificate");
  }
  const std::string name = std::string(kRootName) + "-" + std::to_string(suffix);
  CaRotation out;
  out.root_certificate = SHOAL_TRY(ca_certificate(name, key.get(), nullptr, key.get(), now));
  out.cross_certificate =
      SHOAL_TRY(ca_certificate(name, key.get(), issuer.get(), issuer_key.get(), now));
  out.root_key = SHOAL_TRY(key_pem(key.get()));
  return out;
}

Result<SigningRequest> make_signing_request() {
  const KeyPtr key = SHOAL_TRY(new_key());
  const RequestPtr request(X509_REQ_new());
  if (!request || X509_REQ_set_pubkey(request.get(), key.get()) != 1 ||
      X509_REQ_sign(request.get(), key.get(), EVP_sha256()) == 0) {
    return openssl_error("cannot create a certificate signing request");
  }
  SigningRequest out;
  out.csr = SHOAL_TRY(to_pem([&](BIO* bio) { return PEM_write_bio_X509_REQ(bio, request.get()); }));
  out.private_key = SHOAL_TRY(key_pem(key.get()));
  return out;
}

Result<std::string> sign_node_certificate(const KeyPair& root, std::string_view csr,
                                          const NodeCertificateClaims& claims, Duration validity,
                                          WallTime now) {
  const BioPtr bio = SHOAL_TRY(memory_bio(csr, "the certificate signing request"));
  const RequestPtr request(PEM_read_bio_X509_REQ(bio.get(), nullptr, nullptr, nullptr));
  EVP_PKEY* public_key = request ? X509_REQ_get0_pubkey(request.get()) : nullptr;
  if (public_key == nullptr || X509_REQ_verify(request.get(), public_key) != 1 ||
      EVP_PKEY_get_base_id(public_key) != EVP_PKEY_EC || EVP_PKEY_get_bits(public_key) != 256) {
    ERR_clear_error();
    return invalid_argument("not a certificate signing request for a P-256 key");
  }
  const CertPtr issuer = SHOAL_TRY(parse_certificate(root.certificate));
  const KeyPtr issuer_key = SHOAL_TRY(parse_key(root.private_key));
  const CertPtr certificate =
      SHOAL_TRY(blank_certificate(public_key, now + -kMaxClockSkew, now + validity));
  X509_NAME* subject = X509_get_subject_name(certificate.get());
  SHOAL_TRY(add_name(subject, "O", claims.cluster.str()));
  SHOAL_TRY(add_name(subject, "OU", unit_of(claims.role)));
  SHOAL_TRY(add_name(subject, "CN", claims.node.str()));
  if (!claims.lock_digest.empty()) SHOAL_TRY(add_name(subject, "dnQualifier", claims.lock_digest));
  X509_set_issuer_name(certificate.get(), X509_get_subject_name(issuer.get()));
  const std::string names =
      "DNS:" + claims.node.str() + ",DNS:" + std::string(unit_of(claims.role));
  X509* raw = certificate.get();
  SHOAL_TRY(add_extension(raw, issuer.get(), NID_basic_constraints, "critical,CA:FALSE"));
  SHOAL_TRY(add_extension(raw, issuer.get(), NID_key_usage, "critical,digitalSignature"));
  SHOAL_TRY(add_extension(raw, issuer.get(), NID_ext_key_usage, "serverAuth,clientAuth"));
  SHOAL_TRY(add_extension(raw, issuer.get(), NID_subject_alt_name, names));
  SHOAL_TRY(add_extension(raw, issuer.get(), NID_authority_key_identifier, "keyid"));
  if (X509_sign(raw, issuer_key.get(), EVP_sha256()) == 0) {
    return openssl_error("cannot sign a certificate");
  }
  return certificate_pem(raw);
}

Result<std::string> issue_certificate(const Cluster& cluster, std::string_view csr,
                                      const NodeId& node, Role role, WallTime now,
                                      const std::string& lock_digest) {
  const auto& rotation = cluster.ca_rotation;
  const KeyPair root = rotation ? KeyPair{rotation->root_certificate, rotation->root_key}
                                : KeyPair{cluster.root_certificate, cluster.root_key};
  std::string chain = SHOAL_TRY(sign_node_certificate(
      root, csr, {node, cluster.id, role, lock_digest}, cluster.node_certificate_validity, now));
  if (rotation) chain += rotation->cross_certificate;
  return chain;
}

Result<CertificateInfo> read_certificate(std::string_view pem) {
  const CertPtr certificate = SHOAL_TRY(parse_certificate(pem));
  const X509_NAME* subject = X509_get_subject_name(certificate.get());
  const auto node = NodeId::parse(name_entry(subject, NID_commonName));
  const auto cluster = ClusterId::parse(name_entry(subject, NID_organizationName));
  const std::string unit = name_entry(subject, NID_organizationalUnitName);
  const bool is_manager = unit == kManagerServerName;
  if (!node || !cluster || (!is_manager && unit != kWorkerUnit)) {
    return invalid_argument("not a node certificate");
  }
  CertificateInfo info;
  info.claims = {*node, *cluster, is_manager ? Role::kManager : Role::kWorker,
                 name_entry(subject, NID_dnQualifier)};
  info.not_before = wall_time(X509_get0_notBefore(certificate.get()));
  info.issued_at = info.not_before + kMaxClockSkew;
  info.not_after = wall_time(X509_get0_notAfter(certificate.get()));
  return info;
}

Status verify_certificate(std::string_view certificate, std::string_view roots, WallTime now) {
  return verify_chain(certificate, roots, now);
}

Status verify_issuer(std::string_view certificate, std::string_view roots) {
  return verify_chain(certificate, roots, std::nullopt);
}

Status check_dates(std::string_view certificates, std::string_view name, WallTime now,
                   std::string_view clock) {
  const std::vector<CertPtr> parsed = SHOAL_TRY(parse_certificates(certificates));
  for (const CertPtr& certificate : parsed) {
    SHOAL_TRY(check_date(certificate.get(), name, now, clock));
  }
  return ok_status();
}

Status check_key_matches(std::string_view certificate, std::string_view private_key) {
  const CertPtr parsed = SHOAL_TRY(parse_certificate(certificate));
  const KeyPtr key = SHOAL_TRY(parse_key(private_key));
  if (X509_check_private_key(parsed.get(), key.get()) != 1) {
    ERR_clear_error();
    return invalid_argument("the private key does not belong to the certificate");
  }
  return ok_status();
}

Result<std::string> sign_recovery(std::string_view private_key, std::string_view challenge,
                                  std::string_view csr) {
  const KeyPtr key = SHOAL_TRY(parse_key(private_key));
  const std::string message = recovery_message(challenge, csr);
  const DigestPtr digest(EVP_MD_CTX_new());
  auto size = static_cast<size_t>(EVP_PKEY_get_size(key.get()));
  std::string signature(size, '\0');
  if (!digest || EVP_DigestSignInit(digest.get(), nullptr, EVP_sha256(), nullptr, key.get()) != 1 ||
      EVP_DigestSign(digest.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                     bytes_in(message), message.size()) != 1) {
    return openssl_error("cannot sign the manager's challenge");
  }
  signature.resize(size);
  return signature;
}

Status verify_recovery(std::string_view certificate, std::string_view challenge,
                       std::string_view csr, std::string_view signature) {
  const CertPtr parsed = SHOAL_TRY(parse_certificate(certificate));
  EVP_PKEY* const key = X509_get0_pubkey(parsed.get());
  const std::string message = recovery_message(challenge, csr);
  const DigestPtr digest(EVP_MD_CTX_new());
  if (key == nullptr || !digest ||
      EVP_DigestVerifyInit(digest.get(), nullptr, EVP_sha256(), nullptr, key) != 1 ||
      EVP_DigestVerify(digest.get(), bytes_in(signature), signature.size(), bytes_in(message),
                       message.size()) != 1) {
    ERR_clear_error();
    return unauthenticated("the request is not signed with the key of the certificate");
  }
  return ok_status();
}

Result<Issuer> issuer_of_root(std::string_view root) {
  const CertPtr certificate = SHOAL_TRY(parse_certificate(root));
  const auto der = [](auto encode, const auto* object) {
    std::string out(static_cast<size_t>(std::max(encode(object, nullptr), 0)), '\0');
    auto* end = reinterpret_cast<unsigned char*>(out.data());
    if (!out.empty()) encode(object, &end);
    return out;
  };
  return Issuer{der(i2d_X509_NAME, X509_get_subject_name(certificate.get())),
                der(i2d_X509_PUBKEY, X509_get_X509_PUBKEY(certificate.get()))};
}

std::string roots_digest(std::string_view roots) {
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(bytes_in(roots), roots.size(), reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

std::string date_text(WallTime time) {
  const std::chrono::seconds seconds(time.nanoseconds / 1'000'000'000);
  return format("{:%FT%TZ}", std::chrono::sys_seconds(seconds));
}

}  // namespace shoal::manager
