// SharedById: values by their id, for states that are made anew with each change and handed to
// another thread. A copy shares all of them with the one before, in kPieces pieces, and what finds
// the difference between two passes over pieces that are the same: among a thousand values a change
// costs little more than among one.
//
// T has a `std::string id` and ==. Copies may be used on different threads.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace shoal::worker {

template <typename T>
class SharedById {
 public:
  using Ptr = std::shared_ptr<const T>;

  SharedById() = default;
  SharedById(std::initializer_list<T> values) {
    for (const T& value : values) put(value);
  }

  // In the place of what has its id. Nothing changes when that is equal.
  void put(T value) {
    PiecePtr& piece = piece_of(value.id);
    Piece after = piece == nullptr ? Piece() : *piece;
    const auto place = place_in(after, value.id);
    const bool known = place != after.end() && (*place)->id == value.id;
    if (known && **place == value) return;
    auto made = std::make_shared<const T>(std::move(value));
    if (known) {
      *place = std::move(made);
    } else {
      after.insert(place, std::move(made));
    }
    piece = std::make_shared<const Piece>(std::move(after));
  }
  void erase(std::string_view id) {
    if (find(id) == nullptr) return;
    PiecePtr& piece = piece_of(id);
    Piece after = *piece;
    after.erase(place_in(after, id));
    piece = after.empty() ? nullptr : std::make_shared<const Piece>(std::move(after));
  }

  // Null: there is none.
  Ptr find(std::string_view id) const {
    const PiecePtr& piece = pieces_[number_of(id)];
    if (piece == nullptr) return nullptr;
    const auto place = place_in(*piece, id);
    return place != piece->end() && (*place)->id == id ? *place : nullptr;
  }
  size_t size() const {
    size_t out = 0;
    for (const PiecePtr& piece : pieces_) out += piece == nullptr ? 0 : piece->size();
    return out;
  }

  struct Difference {
    std::vector<Ptr> before;  // gone, or otherwise by now
    std::vector<Ptr> after;   // new, or otherwise than before
  };
  static Difference between(const SharedById& before, const SharedById& after) {
    Difference out;
    for (size_t i = 0; i < kPieces; ++i) {
      if (before.pieces_[i] == after.pieces_[i]) continue;
      static const Piece kNone;
      compare(before.pieces_[i] ? *before.pieces_[i] : kNone,
              after.pieces_[i] ? *after.pieces_[i] : kNone, out);
    }
    return out;
  }

  // Whether they are shared: what was changed and changed back is another.
  friend bool operator==(const SharedById&, const SharedById&) = default;

 private:
  // About the square root of how many there may be.
  static constexpr size_t kPieces = 32;
  using Piece = std::vector<Ptr>;  // by id
  using PiecePtr = std::shared_ptr<const Piece>;

  static size_t number_of(std::string_view id) {
    return std::hash<std::string_view>()(id) % kPieces;
  }
  static void compare(const Piece& before, const Piece& after, Difference& out) {
    auto old = before.begin();
    auto now = after.begin();
    while (old != before.end() || now != after.end()) {
      const bool both = old != before.end() && now != after.end();
      // Most are the same. To read their ids would cost more than all else: none is in a cache.
      if (both && *old == *now) {
        ++old;
        ++now;
        continue;
      }
      const bool is_old = now == after.end() || (both && (*old)->id <= (*now)->id);
      const bool is_new = old == before.end() || (both && (*now)->id <= (*old)->id);
      if (is_old) out.before.push_back(*old++);
      if (is_new) out.after.push_back(*now++);
    }
  }
  PiecePtr& piece_of(std::string_view id) { return pieces_[number_of(id)]; }
  template <typename Values>
  static auto place_in(Values& values, std::string_view id) {
    return std::lower_bound(
        values.begin(), values.end(), id,
        [](const Ptr& value, std::string_view text) { return value->id < text; });
  }

  std::array<PiecePtr, kPieces> pieces_;
};

}  // namespace shoal::worker
