// SharedList is a sequence whose copies share their items, in chunks. A copy costs one pointer for
// each chunk, a change copies at most one chunk, and unshared() finds the items in which two copies
// can differ without reading the others.
//
// The producer keeps one list, changes it with insert() and erase(), and hands out copies. A list
// that is rebuilt each time works too, but shares nothing.
//
// Thread rule: one thread at a time uses or copies a list. Its copies may be used by other threads.
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/types/check.h"

namespace shoal {

template <typename T>
class SharedList {
  struct Chunk {
    std::vector<T> items;  // never empty
    bool shared = false;   // Once set, the chunk never changes again.
  };
  using Chunks = std::vector<std::shared_ptr<Chunk>>;

 public:
  // Any change of the list invalidates its iterators.
  class Iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = T;
    using difference_type = std::ptrdiff_t;
    using pointer = const T*;
    using reference = const T&;

    Iterator() = default;
    const T& operator*() const { return (*chunks_)[chunk_]->items[item_]; }
    const T* operator->() const { return &**this; }
    Iterator& operator++() {
      if (++item_ == (*chunks_)[chunk_]->items.size()) *this = {chunks_, chunk_ + 1, 0};
      return *this;
    }
    Iterator operator++(int) {
      const Iterator before = *this;
      ++*this;
      return before;
    }
    friend bool operator==(const Iterator&, const Iterator&) = default;

   private:
    friend class SharedList;
    Iterator(const Chunks* chunks, size_t chunk, size_t item)
        : chunks_(chunks), chunk_(chunk), item_(item) {}

    const Chunks* chunks_ = nullptr;
    size_t chunk_ = 0;
    size_t item_ = 0;
  };

  using value_type = T;
  using const_iterator = Iterator;

  SharedList() = default;
  SharedList(std::initializer_list<T> items) : SharedList(std::vector<T>(items)) {}
  SharedList(std::vector<T> items) {  // NOLINT(google-explicit-constructor)
    for (T& item : items) push_back(std::move(item));
  }
  SharedList(const SharedList& other) : chunks_(other.chunks_), size_(other.size_) {
    // A chunk that is already shared may have readers on other threads, so it is not written.
    for (const auto& chunk : chunks_) {
      if (!chunk->shared) chunk->shared = true;
    }
  }
  SharedList(SharedList&& other) noexcept
      : chunks_(std::move(other.chunks_)), size_(std::exchange(other.size_, 0)) {}
  SharedList& operator=(SharedList other) noexcept {
    chunks_.swap(other.chunks_);
    size_ = other.size_;
    return *this;
  }
  ~SharedList() = default;

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  Iterator begin() const { return {&chunks_, 0, 0}; }
  Iterator end() const { return {&chunks_, chunks_.size(), 0}; }
  const T& at(size_t index) const { return *position(index); }
  const T& operator[](size_t index) const { return at(index); }
  // These two give the list its own copy of the item's chunk.
  T& operator[](size_t index) {
    const Iterator found = position(index);
    return own(found.chunk_)[found.item_];
  }
  T& back() { return own(chunks_.size() - 1).back(); }

  // The list must be sorted by `key_of`.
  template <typename Key, typename KeyOf = std::identity>
  Iterator lower_bound(const Key& key, KeyOf key_of = {}) const {
    const auto before = [&](const T& item) { return std::invoke(key_of, item) < key; };
    const auto chunk = std::ranges::partition_point(
        chunks_, [&](const auto& each) { return before(each->items.back()); });
    if (chunk == chunks_.end()) return end();
    const std::vector<T>& items = (*chunk)->items;
    return {&chunks_, static_cast<size_t>(chunk - chunks_.begin()),
            static_cast<size_t>(std::ranges::partition_point(items, before) - items.begin())};
  }

  void push_back(T item) {
    if (chunks_.empty() || chunks_.back()->items.size() >= kChunkItems) {
      chunks_.push_back(std::make_shared<Chunk>());
    }
    own(chunks_.size() - 1).push_back(std::move(item));
    ++size_;
  }
  void insert(Iterator before, T item) {
    if (before == end()) return push_back(std::move(item));
    std::vector<T>& items = own(before.chunk_);
    items.insert(nth(items, before.item_), std::move(item));
    ++size_;
    if (items.size() < 2 * kChunkItems) return;
    auto second = std::make_shared<Chunk>();
    std::move(nth(items, kChunkItems), items.end(), std::back_inserter(second->items));
    items.erase(nth(items, kChunkItems), items.end());
    chunks_.insert(nth(chunks_, before.chunk_ + 1), std::move(second));
  }
  void erase(Iterator item) {
    std::vector<T>& items = own(item.chunk_);
    items.erase(nth(items, item.item_));
    --size_;
    if (items.empty()) chunks_.erase(nth(chunks_, item.chunk_));
  }
  template <typename Condition>
  void erase_if(Condition condition) {
    for (size_t i = 0; i < chunks_.size(); ++i) {
      if (std::ranges::none_of(chunks_[i]->items, condition)) continue;
      size_ -= std::erase_if(own(i), condition);
    }
    std::erase_if(chunks_, [](const auto& chunk) { return chunk->items.empty(); });
  }
  // These three need a sorted list. The last removes one copy of the item, if there is any.
  bool contains_sorted(const T& item) const {
    const Iterator found = lower_bound(item);
    return found != end() && *found == item;
  }
  void insert_sorted(const T& item) { insert(lower_bound(item), item); }
  void erase_sorted(const T& item) {
    const Iterator found = lower_bound(item);
    if (found != end() && *found == item) erase(found);
  }
  // These three need a list that is sorted by `key_of`, and has each key at most once. The last two
  // return whether the list has changed. If it has not, its chunks stay shared.
  template <typename Key, typename KeyOf>
  const T* find(const Key& key, KeyOf key_of) const {
    const Iterator found = lower_bound(key, key_of);
    return found != end() && std::invoke(key_of, *found) == key ? &*found : nullptr;
  }
  template <typename KeyOf>
  bool put(T item, KeyOf key_of) {
    const Iterator found = lower_bound(std::invoke(key_of, item), key_of);
    if (found == end() || std::invoke(key_of, *found) != std::invoke(key_of, item)) {
      insert(found, std::move(item));
      return true;
    }
    if (*found == item) return false;
    own(found.chunk_)[found.item_] = std::move(item);
    return true;
  }
  template <typename Key, typename KeyOf>
  bool erase_key(const Key& key, KeyOf key_of) {
    const Iterator found = lower_bound(key, key_of);
    if (found == end() || std::invoke(key_of, *found) != key) return false;
    erase(found);
    return true;
  }
  void clear() { *this = SharedList(); }

  // Returns the items of the chunks that `other` lacks. Equal items may still be in `other`.
  std::vector<const T*> unshared(const SharedList& other) const {
    // A few changes leave most chunks at both ends in place.
    const auto [first, their_first] = std::ranges::mismatch(chunks_, other.chunks_);
    const auto [last, their_last] =
        std::mismatch(chunks_.rbegin(), std::make_reverse_iterator(first), other.chunks_.rbegin(),
                      std::make_reverse_iterator(their_first));
    std::vector<const Chunk*> theirs;
    for (auto chunk = their_first; chunk != their_last.base(); ++chunk) {
      theirs.push_back(chunk->get());
    }
    std::ranges::sort(theirs);
    std::vector<const T*> items;
    for (auto chunk = first; chunk != last.base(); ++chunk) {
      if (std::ranges::binary_search(theirs, static_cast<const Chunk*>(chunk->get()))) continue;
      for (const T& item : (*chunk)->items) items.push_back(&item);
    }
    return items;
  }

  friend bool operator==(const SharedList& a, const SharedList& b) {
    if (a.size_ != b.size_) return false;
    const auto shared =
        static_cast<size_t>(std::ranges::mismatch(a.chunks_, b.chunks_).in1 - a.chunks_.begin());
    return std::equal(a.start_of(shared), a.end(), b.start_of(shared));
  }

 private:
  // With this size, copying a chunk costs about as much as copying a list of a few thousand items.
  static constexpr size_t kChunkItems = 32;

  template <typename Vector>
  static auto nth(Vector& vector, size_t index) {
    return vector.begin() + static_cast<std::ptrdiff_t>(index);
  }
  Iterator start_of(size_t chunk) const { return {&chunks_, chunk, 0}; }
  Iterator position(size_t index) const {
    SHOAL_CHECK(index < size_, "the index is within the list");
    size_t chunk = 0;
    for (; index >= chunks_[chunk]->items.size(); ++chunk) index -= chunks_[chunk]->items.size();
    return {&chunks_, chunk, index};
  }
  std::vector<T>& own(size_t index) {
    std::shared_ptr<Chunk>& chunk = chunks_[index];
    if (chunk->shared) chunk = std::make_shared<Chunk>(Chunk{chunk->items});
    return chunk->items;
  }

  Chunks chunks_;
  size_t size_ = 0;
};

}  // namespace shoal
