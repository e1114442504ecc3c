#!/usr/bin/env node
// CommonJS on purpose: libuv sizes its thread pool when it is first used, and ES modules are loaded through it. Set
// later, the size would have no effect, and the log's writes would share four threads with the storage engine's jobs.
process.env.UV_THREADPOOL_SIZE ??= "16";

// After an idle moment V8 lets a heap grow by 30 % until it collects all of it again. A node's heap is small, and buffers
// on their way count towards it: under load that meant a collection of everything, of 10 ms and more, each second. This is
// what V8 itself allows a busy program.
const { setFlagsFromString } = require("node:v8");
setFlagsFromString("--heap-growing-percent=300");
// The way of a command goes through many short functions, more than V8 would put together into one.
setFlagsFromString("--max-inlined-bytecode-size=1000");
setFlagsFromString("--max-inlined-bytecode-size-cumulative=2500");

void import(`../${require("./build.cjs").folder()}/cli/main.js`);
