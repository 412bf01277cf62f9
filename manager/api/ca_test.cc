// The leader's decisions about expired certificates and about rotating the root CA.
#include "manager/api/ca_rotation.h"
#include "manager/api/certificate_grant.h"
#include "manager/api/certificate_recovery.h"
#include "manager/security/unlock_proof.h"
#include "manager/store/store_fixture.h"
#include "model/security/x509.h"

namespace shoal::manager {
namespace {

using std::chrono::hours;
using ::testing::HasSubstr;

constexpr hours kValidity{2160};

// Is the leader of a cluster of one manager, h1, and one worker, h2.
class CaTest : public ::testing::Test, public Replica {
 protected:
  CaTest() {
    const KeyPair root = make_root_ca(now_).value();
    Cluster cluster = test_cluster();
    cluster.root_certificate = root.certificate;
    cluster.root_key = root.private_key;
    apply(InitCluster{cluster, test_node("h1", Role::kManager)});
    apply(CreateNode{test_node("h2")});
    report("h1", {});
  }

  const Store& store() const override { return store_; }
  const NodeId& self() const override { return self_; }
  bool is_leader() const override { return true; }
  std::optional<HostPort> leader_address() const override { return std::nullopt; }
  void propose(Command command, AnswerDone done) override {
    done(store_.apply(store_.applied_index() + 1, command).answer);
  }
  void read(StatusDone done) override { done(ok_status()); }
  WallTime wall() const override { return now_; }
  Rng& rng() override { return rng_; }
  NodeState state_of(const Node& node) const override { return node.status.state; }
  bool reachable(uint64_t) const override { return true; }
  std::optional<Error> quorum_lost() const override { return std::nullopt; }
  std::vector<Peer> peers() const override { return {}; }
  void describe_raft(shoal::control::GetRaftStatusResponse&) const override {}
  uint64_t leader_raft_id() const override { return 1; }

  void apply(Operation operation) {
    propose({now_, 1, std::move(operation)},
            [](const Result<Answer>& answer) { EXPECT_TRUE(answer) << answer.error().message; });
  }
  // The node says what a node of this version says once it has followed the cluster's roots.
  void report(const std::string& name, WallTime expiry) {
    NodeDescription description = test_node(name).description;
    description.state_version = state_version();
    description.roots_digest = roots_digest(store_.cluster()->trusted_roots());
    description.certificate_expires_at = expiry;
    apply(UpdateNode{.id = id_of<NodeId>(name), .description = description});
  }
  KeyPair renew_worker() {
    const SigningRequest request = make_signing_request().value();
    report("h2", now_ + kValidity);
    return {issue_certificate(*store_.cluster(), request.csr, worker_, Role::kWorker, now_).value(),
            request.private_key};
  }
  ca::RecoverCertificateRequest signed_request(const KeyPair& identity) {
    ca::RecoverCertificateRequest request;
    request.set_certificate(identity.certificate);
    request.set_csr("csr");
    if (const auto first = recovery_.judge(request)) request.set_challenge(first->challenge);
    request.set_signature(sign_recovery(identity.private_key, request.challenge(), "csr").value());
    return request;
  }
  std::string verdict(const ca::RecoverCertificateRequest& request) {
    const auto verdict = recovery_.judge(request);
    if (!verdict) return verdict.error().message;
    EXPECT_EQ(verdict->node, worker_);
    return verdict->challenge.empty() ? "granted" : "challenged";
  }
  std::string recover(const KeyPair& identity) { return verdict(signed_request(identity)); }
  std::string rotate(uint64_t expiry_seconds = 0) {
    std::string out = "no answer";
    rotate_ca(*this, expiry_seconds,
              [&](const Status& status) { out = status ? "" : status.error().message; });
    return out;
  }
  CaRotation rotation() const { return store_.cluster()->ca_rotation.value_or(CaRotation{}); }
  FinishCaRotation finish() const {
    return {rotation().root_certificate, std::string(16, 'W'), std::string(16, 'M')};
  }

  WallTime now_{1'790'000'000LL * 1'000'000'000};
  const NodeId self_ = id_of<NodeId>("h1");
  const NodeId worker_ = id_of<NodeId>("h2");
  Store store_;
  SeededRng rng_{1};
  CertificateRecovery recovery_{*this};
};

// h2 is a manager in a cluster with autolock, and holds only its worker's certificate.
class LockedManager : public CaTest {
 protected:
  LockedManager() {
    apply(SetUnlockKey{unlock_key_});
    apply(UpdateNode{.id = worker_,
                     .spec = NodeSpec{.role = Role::kManager},
                     .raft_id = 7,
                     .certified_role = Role::kManager});
    report("h2", {});
    held_ = issue_certificate(*store_.cluster(), key_.csr, worker_, Role::kWorker, now_,
                              lock_digest_of(proof_))
                .value();
  }

  static Role role_in(const std::string& certificate) {
    return read_certificate(certificate)->claims.role;
  }
  ca::RenewCertificateResponse renew(const std::string& shown) {
    ca::WorkerKeyRequest second;
    second.set_csr(make_signing_request()->csr);
    second.set_lock_digest(lock_digest_of("chosen by the caller"));
    return grant_certificates(*store_.cluster(), *store_.node(worker_),
                              read_certificate(shown)->claims, key_.csr, second, now_)
        .value();
  }
  std::string unlock(const std::string& proof, const std::string& private_key) {
    ca::UnlockCertificateRequest request;
    request.set_certificate(held_);
    request.set_csr(key_.csr);
    request.set_proof(proof);
    request.set_signature(sign_recovery(private_key, proof, key_.csr).value());
    const auto granted = grant_unlock(store_, request, now_);
    if (!granted) return granted.error().message;
    return role_in(granted->certificate()) == Role::kManager ? "manager" : "worker";
  }
  std::string unlock(const std::string& proof) { return unlock(proof, key_.private_key); }

  const std::string unlock_key_ = std::string(32, 'k');
  const std::string proof_ = proof_of_state({});
  const SigningRequest key_ = make_signing_request().value();
  std::string held_;
};

TEST_F(LockedManager, ARenewalGivesAWorkersCertificateWithTheSameDigest) {
  const ca::RenewCertificateResponse renewed = renew(held_);
  EXPECT_EQ(role_in(renewed.certificate()), Role::kWorker);
  EXPECT_EQ(renewed.role(), common::ROLE_MANAGER);
  EXPECT_EQ(renewed.worker_certificate(), "");
  EXPECT_EQ(read_certificate(renewed.certificate())->claims.lock_digest, lock_digest_of(proof_));
}

TEST_F(LockedManager, APromotionOrTheEndOfAutolockGivesAManagersCertificate) {
  apply(UpdateNode{.id = worker_, .raft_id = 0});
  const ca::RenewCertificateResponse promoted = renew(held_);
  EXPECT_EQ(role_in(promoted.certificate()), Role::kManager);
  EXPECT_EQ(role_in(promoted.worker_certificate()), Role::kWorker);
  apply(UpdateNode{.id = worker_, .raft_id = 8});
  EXPECT_EQ(role_in(renew(promoted.certificate()).certificate()), Role::kManager);
  EXPECT_EQ(role_in(renew(promoted.worker_certificate()).certificate()), Role::kWorker);
  apply(SetUnlockKey{});
  EXPECT_EQ(role_in(renew(held_).certificate()), Role::kManager);
  EXPECT_EQ(renew(held_).worker_certificate(), "");
}

TEST_F(LockedManager, OnlyAProofAndTheWorkersKeyTogetherUnlock) {
  EXPECT_EQ(unlock(proof_), "manager");
  EXPECT_EQ(unlock(proof_of_unlock_key(unlock_key_, worker_)), "manager");
  for (const std::string& wrong :
       {std::string(), lock_digest_of(proof_), proof_of_unlock_key(unlock_key_, self_)}) {
    EXPECT_THAT(unlock(wrong), HasSubstr("invalid unlock key"));
  }
  EXPECT_THAT(unlock(proof_, make_signing_request()->private_key), HasSubstr("not signed"));
  apply(UpdateNode{.id = worker_, .spec = NodeSpec{}, .raft_id = 0});
  EXPECT_THAT(unlock(proof_), HasSubstr("not a known manager"));
}

TEST_F(LockedManager, TheProofOfTheStateOutlastsRotationsAndTheExpiry) {
  apply(SetUnlockKey{std::string(32, 'n')});
  ASSERT_EQ(rotate(), "");
  const std::string renewed = renew(held_).certificate();
  report("h1", {});
  report("h2", {});
  apply(finish());
  EXPECT_THAT(unlock(proof_), HasSubstr("current root CA"));
  held_ = renewed;
  now_ = now_ + 2 * kValidity;
  EXPECT_EQ(unlock(proof_), "manager");
  EXPECT_THAT(unlock(proof_of_unlock_key(unlock_key_, worker_)), HasSubstr("invalid unlock key"));
}

TEST_F(CaTest, AProofWorksOnceAndOnlyForItsSigningRequest) {
  const KeyPair identity = renew_worker();
  now_ = now_ + 2 * kValidity;
  const ca::RecoverCertificateRequest request = signed_request(identity);
  ca::RecoverCertificateRequest altered = request;
  altered.set_csr("another");
  EXPECT_THAT(verdict(altered), HasSubstr("not signed with the key"));
  EXPECT_THAT(recover({identity.certificate, make_signing_request()->private_key}),
              HasSubstr("not signed with the key"));
  EXPECT_EQ(verdict(request), "granted") << "failed attempts leave the challenge as it is";
  EXPECT_EQ(verdict(request), "challenged");
  ca::RecoverCertificateRequest replayed = signed_request(identity);
  replayed.set_signature(request.signature());
  EXPECT_THAT(verdict(replayed), HasSubstr("not signed with the key"));
}

TEST_F(CaTest, OnlyTheLatestCertificateOfAMemberIsRecovered) {
  const KeyPair first = renew_worker();
  now_ = now_ + hours(1500);
  const KeyPair second = renew_worker();
  now_ = now_ + 2 * kValidity;
  EXPECT_THAT(recover(first), HasSubstr("was replaced"));
  EXPECT_EQ(recover(second), "granted");
  apply(RemoveNode{worker_, true});
  EXPECT_THAT(recover(second), HasSubstr("was removed"));
}

TEST_F(CaTest, TheGracePeriodLimitsHowLongANodeMayBeAway) {
  const KeyPair identity = renew_worker();
  now_ = now_ + kValidity + kDefaultCertificateGrace + hours(-1);
  EXPECT_EQ(recover(identity), "granted");
  now_ = now_ + hours(2);
  EXPECT_THAT(recover(identity), HasSubstr("grace period"));
  apply(UpdateNode{.id = worker_, .status = NodeStatus{NodeState::kReady, ""}});
  EXPECT_EQ(recover(identity), "granted") << "the node was never away";
  apply(SetCertificateGrace{Duration::zero()});
  EXPECT_THAT(recover(identity), HasSubstr("grace period"));
}

TEST_F(CaTest, ARotationBridgesBothRootsAndThenRetiresTheOldOne) {
  const KeyPair old = renew_worker();
  const Cluster before = *store_.cluster();
  ASSERT_EQ(rotate(), "");
  const CaRotation started = rotation();
  EXPECT_EQ(rotate(), "");
  EXPECT_EQ(rotation(), started) << "a second request joins the first";
  EXPECT_THAT(rotate(7200), HasSubstr("in progress"));
  EXPECT_EQ(nodes_with_other_roots(store_).size(), 2U);
  EXPECT_EQ(recover(old), "granted");
  const KeyPair fresh = renew_worker();
  EXPECT_TRUE(fresh.certificate.ends_with(started.cross_certificate));
  EXPECT_EQ(nodes_with_other_roots(store_).size(), 1U);

  const FinishCaRotation command = finish();
  apply(command);
  apply(command);
  const Cluster& after = *store_.cluster();
  EXPECT_EQ(after.trusted_roots(), started.root_certificate);
  EXPECT_EQ(after.root_key, started.root_key);
  EXPECT_NE(after.worker_secret, before.worker_secret);
  EXPECT_NE(after.manager_secret, before.manager_secret);
  EXPECT_THAT(recover(old), HasSubstr("current root CA"));
  EXPECT_EQ(recover(fresh), "granted");
  EXPECT_FALSE(store_.check({now_, 1, StartCaRotation{before.root_certificate, started}}))
      << "its cross certificate is signed by a retired root";
}

}  // namespace
}  // namespace shoal::manager
