#!/usr/bin/env node
// This file is CommonJS, because libuv sizes its thread pool at the first use, and loading an ES module is such a use.
require("./hangup.cjs");
require("./allocator.cjs").configureAllocator();
require("./environment.cjs");

// V8 may drop or change any flag, so later versions of Node get none here. The compilers keep their defaults in all
// versions, because no other setting has warmed a node up faster (docs/inside/speed.md).
const TESTED_NODE_MAX = 26;

// After an idle period, V8 starts a full garbage collection whenever the heap has grown by 30 %. A node's heap is small,
// and buffers in flight count toward it, so under load that caused a pause of 10 ms or more every second. 300 % is the
// factor that V8 itself uses for a busy program.
if (Number.parseInt(process.versions.node, 10) <= TESTED_NODE_MAX) {
  require("node:v8").setFlagsFromString("--heap-growing-percent=300");
  // Loading the code would grow the young generation to its maximum. platform/young-generation.ts lets it grow later.
  // A compile cache is valid only for one set of flags, and the other commands share it.
  if (process.argv[2] === "node" && process.env.NODE_COMPILE_CACHE === undefined)
    require("node:v8").setFlagsFromString("--semi-space-growth-factor=1");
}

void import(`../${require("./build.cjs").folder()}/cli/main.js`);
