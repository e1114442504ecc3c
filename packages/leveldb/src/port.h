// LevelDB's mutexes and condition variables, for a single thread.
//
// During long operations, the module calls Yield(), and the host may then call into the module again. To LevelDB, that
// nested call looks like a second thread. Two rules keep its locking correct: the module never yields while a mutex is
// held, and waiting on a condition variable runs the background work that is being waited for. A violation traps.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include "port/thread_annotations.h"

namespace leveldb {
namespace port {

extern int locked_mutexes;
void Yield();          // Lets the host make nested calls, unless a mutex is held or a read is running.
void RunBackground();  // Runs one background task for a caller that is waiting for it.

class LOCKABLE Mutex {
 public:
  void Lock() EXCLUSIVE_LOCK_FUNCTION() {
    if (locked_) __builtin_trap();
    locked_ = true;
    ++locked_mutexes;
  }
  void Unlock() UNLOCK_FUNCTION() {
    if (!locked_) __builtin_trap();
    locked_ = false;
    --locked_mutexes;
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

// Snappy is not linked. Tables are compressed with LZ4 (compression.h).
inline bool Snappy_Compress(const char*, size_t, std::string*) { return false; }
inline bool Snappy_GetUncompressedLength(const char*, size_t, size_t*) { return false; }
inline bool Snappy_Uncompress(const char*, size_t, char*) { return false; }
inline bool GetHeapProfile(void (*)(void*, const char*, int), void*) { return false; }
inline uint32_t AcceleratedCRC32C(uint32_t, const char*, size_t) { return 0; }

}  // namespace port
}  // namespace leveldb
