// Tests how the patches handle corrupt databases (Options::tolerate_corruption, Options::prefix_bytes).
#include <algorithm>
#include <functional>

#include "db/db_impl.h"
#include "db/filename.h"
#include "gtest/gtest.h"
#include "leveldb/table.h"
#include "leveldb/table_builder.h"
#include "util/testutil.h"

namespace leveldb {
namespace {

const char kAbsent[] = "(absent)";
const char kUnreadable[] = "(unreadable)";

std::string Key(const std::string& prefix, int n) {
  char number[8];
  std::snprintf(number, sizeof(number), "%04d", n);
  return prefix + number;
}

void FlipBit(std::string* content, size_t at) { (*content)[at] ^= 4; }

}  // namespace

class TolerateCorruptionTest : public testing::Test {
 protected:
  static constexpr int kRows = 100;
  const std::vector<std::string> prefixes_{"aaaa", "bbbb", "cccc"};

  TolerateCorruptionTest() : env_(Env::Default()), name_("/test/corruption") {
    options_.create_if_missing = true;
    options_.paranoid_checks = true;
    options_.tolerate_corruption = true;
    options_.prefix_bytes = 4;
    DestroyDB(name_, options_);
    Open();
  }
  ~TolerateCorruptionTest() override { Close(); }

  Status TryOpen() {
    Close();
    DB* db = nullptr;
    const Status status = DB::Open(options_, name_, &db);
    db_ = static_cast<DBImpl*>(db);
    return status;
  }
  void Open() { ASSERT_LEVELDB_OK(TryOpen()); }
  // Rows that have not become a table yet stay in their logs.
  void Close() {
    delete db_;
    db_ = nullptr;
  }

  void Put(const std::string& key, const std::string& value) {
    WriteOptions options;
    options.sync = true;
    ASSERT_LEVELDB_OK(db_->Put(options, key, value));
  }
  std::string Get(const std::string& key) {
    ReadOptions options;
    options.verify_checksums = true;
    std::string value;
    const Status status = db_->Get(options, key, &value);
    if (status.IsNotFound()) return kAbsent;
    if (status.IsCorruption()) return kUnreadable;
    EXPECT_LEVELDB_OK(status);
    return value;
  }
  void RunBackgroundWork() { env_->SleepForMicroseconds(0); }
  void MakeTable() {
    ASSERT_LEVELDB_OK(db_->Rotate());
    RunBackgroundWork();
  }

  // Numbers of the files of this type, the oldest first.
  std::vector<uint64_t> Files(FileType type) {
    std::vector<std::string> names;
    EXPECT_LEVELDB_OK(env_->GetChildren(name_, &names));
    std::vector<uint64_t> numbers;
    uint64_t number;
    FileType found;
    for (const std::string& name : names)
      if (ParseFileName(name, &number, &found) && found == type) numbers.push_back(number);
    std::sort(numbers.begin(), numbers.end());
    return numbers;
  }
  std::string OldestLog() { return LogFileName(name_, Files(kLogFile).front()); }
  std::string NewestLog() { return LogFileName(name_, Files(kLogFile).back()); }
  std::string NewestTable() { return TableFileName(name_, Files(kTableFile).back()); }
  std::string Manifest() { return DescriptorFileName(name_, Files(kDescriptorFile).back()); }

  std::string Read(const std::string& file) {
    std::string content;
    EXPECT_LEVELDB_OK(ReadFileToString(env_, file, &content));
    return content;
  }
  void Write(const std::string& file, const std::string& content) { ASSERT_LEVELDB_OK(WriteStringToFile(env_, content, file)); }
  void Corrupt(const std::string& file, const std::function<void(std::string*)>& corrupt) {
    std::string content = Read(file);
    corrupt(&content);
    Write(file, content);
  }

  // Writes tables that span the whole key range, so that a compaction has to include all other tables.
  void MakeOverlappingTables(int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_FALSE(db_->WriteWouldWait(false));
      Put("a", std::to_string(i));
      Put("z", std::to_string(i));
      MakeTable();
    }
  }

  int TablesAtLevel0() {
    std::string count;
    EXPECT_TRUE(db_->GetProperty("leveldb.num-files-at-level0", &count));
    return std::stoi(count);
  }
  std::vector<Corruption> PendingCorruptions() {
    std::vector<Corruption> corruptions = db_->PendingCorruptions();
    db_->FillKeyRanges(&corruptions);
    return corruptions;
  }
  static bool IsReported(const std::vector<Corruption>& corruptions, const std::string& key) {
    return std::any_of(corruptions.begin(), corruptions.end(),
                       [&](const Corruption& corruption) { return corruption.from <= key && key < corruption.to; });
  }

  // Leaves two logs, as if the process had stopped before the older log's rows were written to a table.
  void MakeTwoLogs() {
    Put("a", "old");
    ASSERT_LEVELDB_OK(db_->Rotate());
    Put("a", "new");
    Put("b", "new");
    Close();
    ASSERT_EQ(2, Files(kLogFile).size());
  }
  void ExpectNewWritesSurviveReopening() {
    Put("later", "1");
    Open();
    EXPECT_EQ("", db_->LostWrites());
    EXPECT_EQ("1", Get("later"));
  }

  // Closes the database so that the manifest's last record adds a table with the row "a". Returns the contents of the
  // log from which that table was made. The log would still exist if that record had not become durable.
  std::string MakeTableAndKeepLog(std::string* log) {
    Put("a", "1");
    *log = NewestLog();
    const std::string content = Read(*log);
    MakeTable();
    Close();
    return content;
  }

  // Applies `corrupt` to the newest table, which has rows of all key prefixes, and checks that compactions pause.
  // `whole_table` says that all of the table's keys become unreadable.
  void TestCompaction(bool whole_table, const std::function<void(const std::string&)>& corrupt);

  Env* const env_;
  const std::string name_;
  Options options_;
  DBImpl* db_ = nullptr;
};

TEST_F(TolerateCorruptionTest, IntactLogs) {
  MakeTwoLogs();
  Open();
  EXPECT_EQ("", db_->LostWrites());
  EXPECT_EQ("new", Get("a"));
  EXPECT_EQ("new", Get("b"));
}

TEST_F(TolerateCorruptionTest, LogCorruptInTheMiddle) {
  const std::string value(10000, 'v');
  for (int i = 0; i < 20; ++i) Put(Key("", i), value);
  Close();
  const std::string log = NewestLog();
  Corrupt(log, [](std::string* content) { FlipBit(content, content->size() / 2); });
  Open();
  EXPECT_NE(std::string::npos, db_->LostWrites().find(log)) << db_->LostWrites();
  // The writes before the corruption are recovered, and the later ones are not.
  int kept = 0;
  while (Get(Key("", kept)) == value) ++kept;
  EXPECT_GE(kept, 6);
  EXPECT_LE(kept, 10);
  for (int i = kept; i < 20; ++i) EXPECT_EQ(kAbsent, Get(Key("", i)));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, LogEndsInTornWrite) {
  Put("a", "1");
  Put("b", "1");
  Close();
  Corrupt(NewestLog(), [](std::string* content) { content->resize(content->size() - 3); });
  Open();
  EXPECT_EQ("", db_->LostWrites());
  EXPECT_EQ("1", Get("a"));
  EXPECT_EQ(kAbsent, Get("b"));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, OlderLogEmptied) {
  MakeTwoLogs();
  Write(OldestLog(), "");
  Open();
  EXPECT_NE("", db_->LostWrites());
  EXPECT_EQ(kAbsent, Get("a"));
  EXPECT_EQ(kAbsent, Get("b"));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, EndOfOlderLogLost) {
  Put("first", "1");
  MakeTwoLogs();
  // The row a is the last one of the older log.
  Corrupt(OldestLog(), [](std::string* content) { content->resize(content->size() - 3); });
  Open();
  EXPECT_NE("", db_->LostWrites());
  EXPECT_EQ("1", Get("first"));
  EXPECT_EQ(kAbsent, Get("a"));
  EXPECT_EQ(kAbsent, Get("b"));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, OlderLogMissing) {
  MakeTwoLogs();
  const std::string log = OldestLog();
  ASSERT_LEVELDB_OK(env_->RemoveFile(log));
  Open();
  EXPECT_EQ(log + ": file is missing", db_->LostWrites());
  EXPECT_EQ(kAbsent, Get("a"));
  EXPECT_EQ(kAbsent, Get("b"));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, OnlyLogMissing) {
  Put("a", "1");
  Close();
  const std::string log = NewestLog();
  ASSERT_LEVELDB_OK(env_->RemoveFile(log));
  Open();
  EXPECT_EQ(log + ": file is missing", db_->LostWrites());
  EXPECT_EQ(kAbsent, Get("a"));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, ManifestEndsInTornWrite) {
  for (const bool truncated : {true, false}) {
    std::string log;
    const std::string content = MakeTableAndKeepLog(&log);
    Corrupt(Manifest(), [&](std::string* manifest) {
      if (truncated) manifest->resize(manifest->size() - 3);
      else FlipBit(manifest, manifest->size() - 3);
    });
    Write(log, content);
    Open();
    EXPECT_EQ("1", Get("a"));
    ExpectNewWritesSurviveReopening();
  }
}

TEST_F(TolerateCorruptionTest, ManifestHasLostMoreThanATornWrite) {
  for (const bool truncated : {true, false}) {
    std::string log;
    MakeTableAndKeepLog(&log);
    const std::string manifest = Manifest(), intact = Read(manifest);
    Corrupt(manifest, [&](std::string* content) {
      if (truncated) content->resize(content->size() - 3);
      else FlipBit(content, content->size() - 3);
    });
    // The log is gone, so the record was durable once.
    const Status status = TryOpen();
    EXPECT_TRUE(status.IsCorruption()) << status.ToString();
    EXPECT_NE(std::string::npos, status.ToString().find(manifest)) << status.ToString();
    // The failed attempt changed nothing.
    Write(manifest, intact);
    Open();
    EXPECT_EQ("1", Get("a"));
  }
}

TEST_F(TolerateCorruptionTest, ManifestCorruptBeforeItsEnd) {
  std::string log;
  MakeTableAndKeepLog(&log);
  const std::string manifest = Manifest(), intact = Read(manifest);
  Corrupt(manifest, [](std::string* content) { FlipBit(content, 10); });
  const Status status = TryOpen();
  EXPECT_TRUE(status.IsCorruption()) << status.ToString();
  Write(manifest, intact);
  Open();
  EXPECT_EQ("1", Get("a"));
}

TEST_F(TolerateCorruptionTest, CurrentMissing) {
  Put("a", "1");
  Close();
  const std::string current = CurrentFileName(name_), content = Read(current);
  ASSERT_LEVELDB_OK(env_->RemoveFile(current));
  const Status status = TryOpen();
  EXPECT_TRUE(status.IsCorruption()) << status.ToString();
  EXPECT_NE(std::string::npos, status.ToString().find(current)) << status.ToString();
  Write(current, content);
  Open();
  EXPECT_EQ("1", Get("a"));
}

void TolerateCorruptionTest::TestCompaction(bool whole_table, const std::function<void(const std::string&)>& corrupt) {
  // Several tables hold the same rows, so that dropping a corrupt row too early would expose an older version.
  const auto write = [&](const std::string& value) {
    for (const std::string& prefix : prefixes_)
      for (int i = 0; i < kRows; ++i) Put(Key(prefix, i), value);
    MakeTable();
  };
  const std::string older = std::string(100, 'o'), newer = std::string(100, 'n');
  write(older);
  write(older);
  write(newer);
  ASSERT_EQ(1, TablesAtLevel0());
  Close();
  const std::string table = NewestTable();
  corrupt(table);
  Open();

  // Reads report which keys are affected.
  std::vector<std::string> corrupt_keys;
  for (const std::string& prefix : prefixes_) {
    for (int i = 0; i < kRows; ++i) {
      const std::string value = Get(Key(prefix, i));
      if (value != newer) {
        ASSERT_EQ(kUnreadable, value);
        corrupt_keys.push_back(Key(prefix, i));
      }
    }
  }
  ASSERT_FALSE(corrupt_keys.empty());
  if (whole_table) ASSERT_EQ(prefixes_.size() * kRows, corrupt_keys.size());
  else ASSERT_LT(corrupt_keys.size(), kRows);

  // A compaction encounters the corruption and pauses. Writes continue past the usual limit on level-0 tables.
  const int tables = config::kL0_StopWritesTrigger + 3;
  MakeOverlappingTables(tables);
  EXPECT_EQ(1 + tables, TablesAtLevel0());
  ASSERT_LEVELDB_OK(db_->BackgroundError());

  // The compaction reports the keys of the unreadable blocks, and no others.
  const std::vector<Corruption> corruptions = PendingCorruptions();
  ASSERT_FALSE(corruptions.empty());
  for (const Corruption& corruption : corruptions) {
    EXPECT_EQ(0, corruption.where.find(table)) << corruption.where;
    if (!whole_table) EXPECT_EQ(corruption.from.substr(0, 4), corrupt_keys[0].substr(0, 4)) << corruption.from;
  }
  size_t reported = 0;
  for (const std::string& prefix : prefixes_)
    for (int i = 0; i < kRows; ++i) reported += IsReported(corruptions, Key(prefix, i));
  for (const std::string& key : corrupt_keys) {
    EXPECT_TRUE(IsReported(corruptions, key)) << key;
    EXPECT_EQ(kUnreadable, Get(key));
  }
  // An index key may be the last key of the block before.
  EXPECT_LE(reported, corrupt_keys.size() + corruptions.size());

  // After reopening, it finds the same corruptions.
  Open();
  RunBackgroundWork();
  EXPECT_EQ(corruptions.size(), PendingCorruptions().size());

  // A manual compaction returns immediately while compactions are paused.
  db_->CompactRange(nullptr, nullptr);
  EXPECT_EQ(corruptions.size(), PendingCorruptions().size());

  db_->ResumeCompactions();
  RunBackgroundWork();
  EXPECT_TRUE(PendingCorruptions().empty());
  EXPECT_LT(TablesAtLevel0(), config::kL0_CompactionTrigger);
  EXPECT_FALSE(env_->FileExists(table));
  ASSERT_LEVELDB_OK(db_->BackgroundError());
  // The caller must not read the affected keys until it has written them again.
  for (const std::string& key : corrupt_keys) Put(key, newer);
  for (const std::string& prefix : prefixes_)
    for (int i = 0; i < kRows; ++i) EXPECT_EQ(newer, Get(Key(prefix, i)));
  EXPECT_EQ(std::to_string(tables - 1), Get("a"));
  ExpectNewWritesSurviveReopening();
}

TEST_F(TolerateCorruptionTest, CompactionFindsFlippedBit) {
  TestCompaction(false, [&](const std::string& table) {
    Corrupt(table, [](std::string* content) { FlipBit(content, content->size() / 2); });
  });
}

TEST_F(TolerateCorruptionTest, CompactionFindsZeroedBlock) {
  TestCompaction(false, [&](const std::string& table) {
    Corrupt(table, [](std::string* content) { content->replace(4096, 4096, 4096, '\0'); });
  });
}

TEST_F(TolerateCorruptionTest, CompactionFindsTruncatedTable) {
  TestCompaction(true, [&](const std::string& table) {
    Corrupt(table, [](std::string* content) { content->resize(content->size() / 2); });
  });
}

TEST_F(TolerateCorruptionTest, CompactionFindsMissingTable) {
  TestCompaction(true, [&](const std::string& table) { ASSERT_LEVELDB_OK(env_->RemoveFile(table)); });
}

// The index of this database has no key prefixes, and one of its blocks holds rows of both aaaa and bbbb.
TEST_F(TolerateCorruptionTest, DatabaseOfLevelDB120) {
  const std::string old = "/leveldb-1.20", value(20, 'o');
  std::vector<std::string> keys{"cccc0000"};  // still in the log
  for (const char* prefix : {"aaaa", "bbbb"})
    for (int i = 0; i < 25; ++i) keys.push_back(Key(prefix, i));

  for (const bool is_corrupted : {false, true}) {
    Close();
    ASSERT_LEVELDB_OK(DestroyDB(name_, options_));
    ASSERT_LEVELDB_OK(env_->CreateDir(name_));
    std::vector<std::string> names;
    ASSERT_LEVELDB_OK(env_->GetChildren(old, &names));
    for (const std::string& name : names) Write(name_ + "/" + name, Read(old + "/" + name));
    if (is_corrupted) Corrupt(NewestTable(), [](std::string* content) { FlipBit(content, 100); });
    Open();
    EXPECT_EQ("", db_->LostWrites());

    std::vector<std::string> corrupt_keys;
    for (const std::string& key : keys)
      if (Get(key) != value) corrupt_keys.push_back(key);
    EXPECT_EQ(is_corrupted, !corrupt_keys.empty());
    MakeOverlappingTables(config::kL0_CompactionTrigger);
    const std::vector<Corruption> corruptions = PendingCorruptions();
    EXPECT_EQ(is_corrupted, corruptions.size() == 1);
    for (const std::string& key : keys)
      EXPECT_EQ(std::count(corrupt_keys.begin(), corrupt_keys.end(), key) > 0, IsReported(corruptions, key)) << key;
    if (is_corrupted) {
      EXPECT_TRUE(IsReported(corruptions, "aaaa0000"));
      EXPECT_TRUE(IsReported(corruptions, "bbbb0000"));
      db_->ResumeCompactions();
      RunBackgroundWork();
    }
    EXPECT_TRUE(PendingCorruptions().empty());
    EXPECT_LT(TablesAtLevel0(), config::kL0_CompactionTrigger);
    for (const std::string& key : corrupt_keys) Put(key, value);
    for (const std::string& key : keys) EXPECT_EQ(value, Get(key));
  }
}

// Returns the offset of the block that contains each key.
std::vector<uint64_t> BlocksOf(const Options& options, const std::vector<std::string>& keys) {
  Env* const env = Env::Default();
  const std::string name = "/test/blocks.ldb";
  WritableFile* written;
  EXPECT_LEVELDB_OK(env->NewWritableFile(name, &written));
  TableBuilder builder(options, written);
  for (const std::string& key : keys) builder.Add(key, "value");
  EXPECT_LEVELDB_OK(builder.Finish());
  EXPECT_LEVELDB_OK(written->Close());
  delete written;

  RandomAccessFile* file;
  Table* table;
  EXPECT_LEVELDB_OK(env->NewRandomAccessFile(name, &file));
  EXPECT_LEVELDB_OK(Table::Open(options, file, builder.FileSize(), &table));
  std::vector<uint64_t> blocks;
  for (const std::string& key : keys) blocks.push_back(table->ApproximateOffsetOf(key));
  delete table;
  delete file;
  return blocks;
}

TEST(PrefixTest, BlocksEndWithTheirPrefix) {
  const std::vector<std::string> keys{"", "aa", "aaaa", "aaaa1", "aaaa2", "aaab", "aaab1", "b"};
  Options options;
  options.prefix_bytes = 0;
  EXPECT_EQ(std::vector<uint64_t>(keys.size(), 0), BlocksOf(options, keys));
  options.prefix_bytes = 4;
  const std::vector<uint64_t> blocks = BlocksOf(options, keys);
  for (size_t i = 1; i < keys.size(); ++i)
    EXPECT_EQ(keys[i - 1].substr(0, 4) == keys[i].substr(0, 4), blocks[i - 1] == blocks[i]) << keys[i];
}

}  // namespace leveldb

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}
