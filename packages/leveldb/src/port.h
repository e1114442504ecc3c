// LevelDB's port to a host with one thread. Whoever calls the module while it is inside of another call (see Yield) plays
// the part of a second thread, so the rules of threads hold: nobody enters while a mutex is held, and who waits runs what it
// waits for. What would break them is a trap.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include "port/thread_annotations.h"

namespace leveldb {
namespace port {

extern int held;      // mutexes that are locked right now
void Yield();       // lets the host serve others, if no mutex is held
void RunBackground();  // runs the background work that somebody waits for

class LOCKABLE Mutex {
 public:
  void Lock() EXCLUSIVE_LOCK_FUNCTION() {
    if (locked_) __builtin_trap();
    locked_ = true;
    ++held;
  }
  void Unlock() UNLOCK_FUNCTION() {
    if (!locked_) __builtin_trap();
    locked_ = false;
    --held;
  }
  void AssertHeld() ASSERT_EXCLUSIVE_LOCK() {
    if (!locked_) __builtin_trap();
  }

 private:
  bool locked_ = false;
};

class CondVar {
 public:
  explicit CondVar(Mutex* mutex) : mutex_(mutex) {}
  void Wait() {
    mutex_->Unlock();
    RunBackground();
    mutex_->Lock();
  }
  void Signal() {}
  void SignalAll() {}

 private:
  Mutex* const mutex_;
};

// Tables are not compressed: a flipped bit would lose all rows of a block, and reading them costs more.
inline bool Snappy_Compress(const char*, size_t, std::string*) { return false; }
inline bool Snappy_GetUncompressedLength(const char*, size_t, size_t*) { return false; }
inline bool Snappy_Uncompress(const char*, size_t, char*) { return false; }
inline bool GetHeapProfile(void (*)(void*, const char*, int), void*) { return false; }
inline uint32_t AcceleratedCRC32C(uint32_t, const char*, size_t) { return 0; }

}  // namespace port
}  // namespace leveldb
