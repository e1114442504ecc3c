// The parts of Env that only LevelDB's tests need. The linker's --wrap option substitutes each __wrap_X function for X.
#include "leveldb/env.h"

#include <cstdlib>

#include "leveldb/options.h"
#include "module.h"

#define IMPORT(module, name) __attribute__((import_module(module), import_name(name)))
extern "C" {
IMPORT("host", "removeDirectory") int host_remove_directory(const char* name, size_t n);
IMPORT("wasi_snapshot_preview1", "fd_write") int wasi_fd_write(int file, int parts, int count, int written);

leveldb::Env* __real__ZN7leveldb3Env7DefaultEv();
leveldb::Options* __real__ZN7leveldb7OptionsC1Ev(leveldb::Options* options);

// src/libc.cc stubs out printing, but googletest needs it.
int __wrap___imported_wasi_snapshot_preview1_fd_write(int file, int parts, int count, int written) {
  return wasi_fd_write(file, parts, count, written);
}
}

namespace leveldb {
namespace {

class TestEnv : public EnvWrapper {
 public:
  TestEnv() : EnvWrapper(__real__ZN7leveldb3Env7DefaultEv()) {}

  Status NewAppendableFile(const std::string& name, WritableFile** file) override {
    std::string content;
    if (FileExists(name)) {
      const Status status = ReadFileToString(this, name, &content);
      if (!status.ok()) return status;
    }
    const Status status = NewWritableFile(name, file);
    return status.ok() ? (*file)->Append(content) : status;
  }
  Status RemoveDir(const std::string& name) override {
    return host_remove_directory(name.data(), name.size()) == 0 ? Status::OK() : Status::IOError(name, "not removed");
  }
  // Tests sleep to wait for background work. There is no background thread, so this runs the work instead.
  void SleepForMicroseconds(int) override {
    while (RunScheduled()) continue;
  }
};

}  // namespace
}  // namespace leveldb

extern "C" {

leveldb::Env* __wrap__ZN7leveldb3Env7DefaultEv() {
  static leveldb::TestEnv* const env = new leveldb::TestEnv;
  return env;
}

// Enables the options that the patches add if TOLERATE_CORRUPTION is set.
leveldb::Options* __wrap__ZN7leveldb7OptionsC1Ev(leveldb::Options* options) {
  __real__ZN7leveldb7OptionsC1Ev(options);
  options->tolerate_corruption = std::getenv("TOLERATE_CORRUPTION") != nullptr;
  options->prefix_bytes = options->tolerate_corruption ? 4 : 0;
  options->wide_filters = options->tolerate_corruption;
  if (options->tolerate_corruption) options->compression = leveldb::kLZ4Compression;
  if (options->tolerate_corruption) options->manifest_rewrite_bytes = 0;
  return options;
}
}
