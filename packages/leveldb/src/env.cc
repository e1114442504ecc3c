// Implements LevelDB's Env, its interface to the operating system, with synchronous calls to the host. The host is the
// JavaScript code in packages/server/src/platform/leveldb, which uses either a real disk or a simulated one.
//
// There is no background thread. Env::Schedule() queues the work, and RunScheduled() runs it. File operations yield to
// the host, so that it can serve other calls during a long compaction (see port.h).
#include "leveldb/env.h"

#include <cstdio>
#include <cstring>
#include <deque>
#include <vector>

#include "corruption.h"
#include "module.h"
#include "port/port.h"
#include "read_gate.h"

#define IMPORT(name) __attribute__((import_module("host"), import_name(name)))
extern "C" {
// A negative result is an error (see HostError). The host remembers the details.
IMPORT("open") int host_open(const char* name, size_t n, int write);
IMPORT("read") int host_read(int file, char* to, size_t n, double offset);
IMPORT("write") int host_write(int file, const char* from, size_t n);
// If `created` is set, the file's directory entry must become durable too. If `may_serve` is set, the host may call
// into the module while it waits for the disk.
IMPORT("sync") int host_sync(int file, int created, int may_serve);
IMPORT("close") int host_close(int file);
IMPORT("size") double host_size(const char* name, size_t n);
IMPORT("remove") int host_remove(const char* name, size_t n);
IMPORT("rename") int host_rename(const char* from, size_t n, const char* to, size_t m);
IMPORT("mkdir") int host_mkdir(const char* name, size_t n);
// Writes the directory's file names to `input`, each terminated by \0, and returns their total length.
IMPORT("list") int host_list(const char* name, size_t n);
// See read_gate.h.
IMPORT("mayRead") int host_may_read(int file, double offset, size_t n);
IMPORT("mayOpen") int host_may_open(const char* name, size_t n, double file_size);
IMPORT("micros") double host_micros();
IMPORT("yield") void host_yield();
}

std::string input;
bool in_read = false;
double background_read_bytes = 0;

namespace leveldb {

int port::locked_mutexes = 0;

void port::Yield() {
  if (locked_mutexes == 0 && !in_read) host_yield();
}

void port::RunBackground() {
  // If no work is scheduled, the wait would never end, because there is no other thread.
  if (!RunScheduled()) __builtin_trap();
}

namespace {

// Any other negative result is an I/O error.
enum HostError { kMissing = -1, kUnreadable = -2 };

Status ToStatus(const std::string& name, double code) {
  if (code >= 0) return Status::OK();
  if (code == kMissing) return Status::NotFound(name, "no such file");
  if (code == kUnreadable) return Status::Corruption(name, "the disk cannot read it");
  return Status::IOError(name, "refused");
}

std::string last_read_name;
uint64_t last_read_offset = 0;

class InputFile : public SequentialFile, public RandomAccessFile {
 public:
  InputFile(std::string name, int file) : name_(std::move(name)), file_(file) {}
  ~InputFile() override { host_close(file_); }

  int descriptor() const { return file_; }

  Status Read(uint64_t offset, size_t n, Slice* result, char* scratch) const override {
    port::Yield();
    last_read_name = name_;
    last_read_offset = offset;
    if (!in_read) background_read_bytes += n;
    const int bytes_read = host_read(file_, scratch, n, static_cast<double>(offset));
    *result = Slice(scratch, bytes_read < 0 ? 0 : bytes_read);
    return ToStatus(name_, bytes_read);
  }
  Status Read(size_t n, Slice* result, char* scratch) override {
    const Status status = Read(offset_, n, result, scratch);
    offset_ += result->size();
    return status;
  }
  Status Skip(uint64_t n) override {
    offset_ += n;
    return Status::OK();
  }

 private:
  const std::string name_;
  const int file_;
  uint64_t offset_ = 0;
};

class OutputFile : public WritableFile {
 public:
  OutputFile(std::string name, int file)
      : name_(std::move(name)), file_(file), is_log_(name_.size() > 4 && name_.compare(name_.size() - 4, 4, ".log") == 0) {}
  ~OutputFile() override {
    if (file_ >= 0) Close();
  }

  Status Append(const Slice& data) override {
    // Only background work, such as writing a table, yields here. An append to a log does not, because a write is
    // waiting for it.
    if (!is_log_) port::Yield();
    Status status;
    if (buffer_.size() + data.size() > kBufferBytes) status = WriteBuffer();
    if (status.ok() && data.size() > kBufferBytes) return ToStatus(name_, host_write(file_, data.data(), data.size()));
    buffer_.append(data.data(), data.size());
    return status;
  }
  // Does nothing, because all data that must survive a crash is followed by Sync().
  Status Flush() override { return Status::OK(); }
  Status Sync() override {
    Status status = WriteBuffer();
    if (status.ok()) status = ToStatus(name_, host_sync(file_, created_, port::locked_mutexes == 0 && !in_read));
    if (status.ok()) created_ = false;
    return status;
  }
  Status Close() override {
    const Status status = WriteBuffer();
    const int code = host_close(file_);
    file_ = -1;
    return status.ok() ? ToStatus(name_, code) : status;
  }

 private:
  static constexpr size_t kBufferBytes = 256 << 10;

  Status WriteBuffer() {
    const int code = buffer_.empty() ? 0 : host_write(file_, buffer_.data(), buffer_.size());
    buffer_.clear();
    return ToStatus(name_, code);
  }

  const std::string name_;
  std::string buffer_;
  int file_;
  bool created_ = true;
  const bool is_log_;
};

// LevelDB needs no file lock, because the host locks the directory that holds the database.
class NoLock : public FileLock {};

// Discards LevelDB's info log. The host learns of errors from return values.
class NoLogger : public Logger {
  void Logv(const char*, std::va_list) override {}
};

class HostEnv : public Env {
 public:
  Status NewSequentialFile(const std::string& name, SequentialFile** file) override { return Open<InputFile>(name, false, file); }
  Status NewRandomAccessFile(const std::string& name, RandomAccessFile** file) override { return Open<InputFile>(name, false, file); }
  Status NewWritableFile(const std::string& name, WritableFile** file) override { return Open<OutputFile>(name, true, file); }
  bool FileExists(const std::string& name) override { return host_size(name.data(), name.size()) >= 0; }
  Status GetChildren(const std::string& directory, std::vector<std::string>* names) override {
    names->clear();
    const int n = host_list(directory.data(), directory.size());
    for (int at = 0; at < n; at += names->back().size() + 1) names->emplace_back(input.data() + at);
    return ToStatus(directory, n);
  }
  Status RemoveFile(const std::string& name) override {
    port::Yield();
    return ToStatus(name, host_remove(name.data(), name.size()));
  }
  Status CreateDir(const std::string& name) override { return ToStatus(name, host_mkdir(name.data(), name.size())); }
  Status RemoveDir(const std::string& name) override { return Status::NotSupported(name, "only LevelDB's tests remove directories"); }
  Status GetFileSize(const std::string& name, uint64_t* size) override {
    const double n = host_size(name.data(), name.size());
    *size = n < 0 ? 0 : static_cast<uint64_t>(n);
    return ToStatus(name, n);
  }
  Status RenameFile(const std::string& from, const std::string& to) override {
    return ToStatus(from, host_rename(from.data(), from.size(), to.data(), to.size()));
  }
  Status LockFile(const std::string&, FileLock** lock) override {
    *lock = new NoLock;
    return Status::OK();
  }
  Status UnlockFile(FileLock* lock) override {
    delete lock;
    return Status::OK();
  }
  void Schedule(void (*work)(void*), void* argument) override { scheduled.push_back({work, argument}); }
  void StartThread(void (*)(void*), void*) override { __builtin_trap(); }
  Status GetTestDirectory(std::string* path) override {
    *path = "/test";
    return Status::OK();
  }
  Status NewLogger(const std::string&, Logger** logger) override {
    *logger = new NoLogger;
    return Status::OK();
  }
  uint64_t NowMicros() override { return static_cast<uint64_t>(host_micros()); }
  // LevelDB sleeps to let background work progress, which is pointless without a background thread.
  void SleepForMicroseconds(int) override {}

  struct Work {
    void (*run)(void*);
    void* argument;
  };
  std::deque<Work> scheduled;

 private:
  template <class T, class Base>
  Status Open(const std::string& name, bool write, Base** opened) {
    const int file = host_open(name.data(), name.size(), write);
    *opened = file < 0 ? nullptr : new T(name, file);
    return ToStatus(name, file);
  }
};

HostEnv* HostEnvInstance() {
  static HostEnv* const env = new HostEnv;
  return env;
}

}  // namespace

Env* Env::Default() { return HostEnvInstance(); }

bool ReadGate::MayRead(const RandomAccessFile* file, uint64_t offset, size_t n) {
  if (host_may_read(static_cast<const InputFile*>(file)->descriptor(), static_cast<double>(offset), n)) return true;
  ++refusals;
  // A block ends with the row that takes it beyond this size.
  constexpr size_t kBlockBytes = 4096;
  if (n > kBlockBytes) refused_value_bytes += n - kBlockBytes;
  return false;
}

bool ReadGate::MayOpen(const std::string& table, uint64_t file_size) {
  if (host_may_open(table.data(), table.size(), static_cast<double>(file_size))) return true;
  ++refusals;
  return false;
}

std::string LastReadLocation() { return last_read_name + ", byte " + std::to_string(last_read_offset); }

}  // namespace leveldb

bool IsScheduled() { return !leveldb::HostEnvInstance()->scheduled.empty(); }

bool RunScheduled() {
  auto& scheduled = leveldb::HostEnvInstance()->scheduled;
  if (scheduled.empty()) return false;
  const auto work = scheduled.front();
  scheduled.pop_front();
  work.run(work.argument);
  return true;
}
