// Lifetime keeps callbacks from reaching an object that has been destroyed. The object holds one as
// a member, and wraps each callback that may outlive it:
//
//   strand_.post(lifetime_.guard([this] { turn(); }));
//
// A guarded callback may be copied and destroyed on any thread. It must be called on the thread
// that destroys the owner, because nothing keeps the owner alive during the call.
#pragma once

#include <memory>
#include <utility>

namespace shoal {

class Lifetime {
 public:
  // For a callback that has something to do even when the owner is gone.
  class Watch {
   public:
    bool ended() const { return token_.expired(); }

   private:
    friend class Lifetime;
    explicit Watch(std::weak_ptr<int> token) : token_(std::move(token)) {}

    std::weak_ptr<int> token_;
  };

  Lifetime() = default;
  // The callbacks refer to the owner's address, so the owner can be neither copied nor moved.
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  Lifetime(Lifetime&&) = delete;
  Lifetime& operator=(Lifetime&&) = delete;
  ~Lifetime() = default;

  Watch watch() const { return Watch(token_); }

  // Returns a callback that calls `callback` with its arguments, unless the lifetime has ended.
  template <typename Callback>
  auto guard(Callback callback) const {
    return [watch = watch(), callback = std::move(callback)](auto&&... arguments) mutable {
      if (!watch.ended()) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  // Ends the lifetime before the owner is destroyed. This also silences later guards.
  void end() { token_.reset(); }
  bool ended() const { return token_ == nullptr; }

 private:
  std::shared_ptr<int> token_ = std::make_shared<int>();
};

}  // namespace shoal
