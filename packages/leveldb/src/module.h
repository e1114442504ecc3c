// The parts of env.cc that exports.cc uses.
#pragma once
#include <cstddef>
#include <string>

// The input buffer, to which the host writes keys, paths and file names.
extern std::string input;

// True during a read. Reads are atomic, so the module does not yield to the host while this is set.
extern bool in_read;
// The uncompressed bytes that have been read while `in_read` was false. This measures the progress of compactions.
extern double background_read_bytes;

// Runs one scheduled background task. Returns false if there was none.
bool RunScheduled();
// Returns whether a background task is scheduled.
bool IsScheduled();
