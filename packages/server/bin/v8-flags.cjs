// Sets the flags of V8 with which `sherd` starts. The compilers keep their defaults, because no other setting has warmed
// a node up faster (docs/inside/speed.md).
const { setFlagsFromString } = require("node:v8");

// V8 may drop or change any flag, so later versions of Node get none here.
const TESTED_NODE_MAX = 26;
const maySetFlags = Number.parseInt(process.versions.node, 10) <= TESTED_NODE_MAX;

/** Node brings these modules already compiled, but V8 accepts that code only until a flag changes. */
const MODULES_OF_SERVERS = [
  "child_process",
  "crypto",
  "dns/promises",
  "fs/promises",
  "http",
  "os",
  "perf_hooks",
  "tls",
];

/** All commands load their code with the same flags, because a code cache is valid for one set of them. */
function setFlagsForLoading() {
  if (!maySetFlags) return;
  // After an idle period, V8 starts a full garbage collection whenever the heap has grown by 30 %. A node's heap is small,
  // and buffers in flight count toward it, so under load that caused a pause of 10 ms or more every second. 300 % is the
  // factor that V8 itself uses for a busy program.
  setFlagsFromString("--heap-growing-percent=300");
  // Loading the code would grow the young generation to its maximum.
  setFlagsFromString("--semi-space-growth-factor=1");
}

function setFlagsFor(command) {
  const limitsYoungGeneration = command === "node" || command === "proxy";
  if (limitsYoungGeneration || command === "start") for (const name of MODULES_OF_SERVERS) require(`node:${name}`);
  setFlagsForLoading();
  // A command loads its code before the event loop turns. platform/young-generation.ts takes over for the other two.
  if (maySetFlags && !limitsYoungGeneration) setImmediate(setFlagsFromString, "--semi-space-growth-factor=2");
}

module.exports = { setFlagsFor, setFlagsForLoading };
