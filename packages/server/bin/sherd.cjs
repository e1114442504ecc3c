#!/usr/bin/env node
// This file is CommonJS, because libuv sizes its thread pool at the first use, and loading an ES module is such a use.
require("./hangup.cjs");
require("./allocator.cjs").configureAllocator();
require("./environment.cjs");
require("./v8-flags.cjs").setFlagsFor(process.argv[2]);

if (require("./build.cjs").folder() === "dist") void import("../dist/cli/main.js");
else require("./code-cache.cjs").load(require.resolve("../program/cli/main.cjs"));
