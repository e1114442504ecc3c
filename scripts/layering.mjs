// Checks the layering that ARCHITECTURE.md describes. It reports imports of a higher layer, imports that bypass a
// module's index.ts or leave core, and import cycles, including those of types only. The compiler keeps Node's types
// out of core. It also reports the uses of format levels that level-uses.mjs forbids, and errors that promise
// "no effect" without going through core/execution/commands/machinery/replies/outcome.ts.
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { cyclesIn } from "./cycles.mjs";
import { levelProblemsIn } from "./level-uses.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const server = join(root, "packages/server/src");
const page = join(root, "packages/console/src");

/** Folders of core that only group modules. */
const GROUPS = new Set(["storage", "execution", "replication", "service"]);

/** For each module of core, the modules that it may import in addition to `base`. */
const mayImport = {
  base: [],
  env: [],
  admission: [],
  raft: ["env"],
  wal: ["env", "raft"],
  store: ["env"],
  btree: ["json"],
  json: [],
  bloom: [],
  geo: [],
  search: ["json", "geo"],
  segments: ["search"],
  aggregation: ["json", "geo", "search"],
  rdb: ["json", "bloom"],
  commands: ["env", "store", "btree", "json", "bloom", "geo", "rdb", "search"],
  acl: ["commands"],
  scripting: ["admission", "commands", "acl", "resp"],
  "state-machine": ["env", "admission", "raft", "wal", "store", "btree", "search", "commands", "scripting"],
  indexing: ["env", "admission", "store", "search", "segments", "commands", "state-machine"],
  "cross-shard": ["env", "store", "btree", "commands", "scripting", "state-machine"],
  cluster: ["env", "admission", "raft", "wal", "store", "commands", "state-machine"],
  replica: ["env", "admission", "raft", "wal", "store", "commands", "state-machine", "indexing", "cluster"],
  messages: ["commands", "state-machine", "cluster"],
  recovery: ["raft", "state-machine", "cluster"],
  upgrade: ["env", "commands", "state-machine", "cluster", "replica"],
  leadership: ["env", "admission", "raft", "wal", "cluster", "messages", "replica", "upgrade"],
  routing: ["env", "admission", "commands", "state-machine", "cluster", "messages", "replica", "leadership"],
  coordinator: [
    "recovery",
    "env",
    "commands",
    "scripting",
    "state-machine",
    "cross-shard",
    "cluster",
    "replica",
    "messages",
  ],
  comparison: ["env", "store", "btree", "commands", "state-machine", "cluster", "messages", "replica"],
  archive: [
    "env",
    "raft",
    "store",
    "commands",
    "scripting",
    "state-machine",
    "cluster",
    "replica",
    "recovery",
    "comparison",
  ],
  node: [
    "acl",
    "archive",
    "indexing",
    "comparison",
    "recovery",
    "coordinator",
    "env",
    "admission",
    "raft",
    "wal",
    "store",
    "commands",
    "scripting",
    "state-machine",
    "cluster",
    "messages",
    "replica",
    "upgrade",
    "leadership",
    "routing",
  ],
  transport: ["env", "acl", "cluster", "messages", "node"],
  resp: ["commands"],
  statistics: ["commands"],
  "event-log": ["env", "commands", "acl", "node"],
  pubsub: ["admission", "commands", "acl", "node", "resp"],
  tracking: ["admission", "commands", "acl", "state-machine", "node", "pubsub"],
  keyspace: ["admission", "commands", "state-machine", "cluster", "node"],
  "dispatch/scripts": ["commands"],
  dispatch: ["dispatch/scripts", "commands", "acl", "admission", "state-machine", "cluster", "node", "keyspace"],
  indexes: [
    "admission",
    "search",
    "aggregation",
    "commands",
    "resp",
    "acl",
    "state-machine",
    "cluster",
    "node",
    "keyspace",
    "dispatch",
  ],
  "admin/settings": ["rdb", "cluster", "commands", "pubsub", "statistics"],
  admin: [
    "env",
    "event-log",
    "rdb",
    "recovery",
    "commands",
    "acl",
    "cluster",
    "node",
    "pubsub",
    "tracking",
    "keyspace",
    "statistics",
    "admin/settings",
  ],
  "connection/requests": [
    "keyspace",
    "admission",
    "commands",
    "acl",
    "state-machine",
    "node",
    "dispatch",
    "resp",
    "statistics",
    "pubsub",
    "tracking",
  ],
  "connection/state": [
    "indexes",
    "cluster",
    "event-log",
    "admission",
    "commands",
    "acl",
    "node",
    "dispatch",
    "resp",
    "statistics",
    "pubsub",
    "tracking",
    "admin",
    "connection/requests",
  ],
  "connection/checks": ["commands", "acl", "pubsub", "connection/requests", "connection/state"],
  "connection/handlers": [
    "indexes",
    "commands",
    "cluster",
    "acl",
    "node",
    "statistics",
    "pubsub",
    "tracking",
    "keyspace",
    "dispatch",
    "admin",
    "connection/requests",
    "connection/state",
    "connection/checks",
  ],
  "connection/transactions": [
    "indexes",
    "event-log",
    "commands",
    "acl",
    "admission",
    "node",
    "pubsub",
    "keyspace",
    "dispatch",
    "resp",
    "statistics",
    "connection/requests",
    "connection/state",
    "connection/checks",
    "connection/handlers",
  ],
  connection: [
    "indexes",
    "commands",
    "state-machine",
    "acl",
    "admission",
    "cluster",
    "node",
    "keyspace",
    "dispatch",
    "resp",
    "statistics",
    "pubsub",
    "tracking",
    "admin",
    "connection/requests",
    "connection/state",
    "connection/checks",
    "connection/handlers",
    "connection/transactions",
  ],
  console: ["commands", "acl", "cluster", "node", "statistics", "connection"],
  proxy: ["env", "commands", "resp", "state-machine", "dispatch/scripts", "connection"],
};
/** The same for the folders outside core. */
const outer = {
  platform: ["core"],
  front: ["core", "platform"],
  planning: ["core", "platform"],
  advice: ["core"],
  status: ["core", "advice"],
  daemon: ["core", "platform", "front", "planning", "status", "remote"],
  terminal: ["core"],
  remote: ["core", "platform"],
  transfer: ["core", "platform", "daemon", "terminal", "remote"],
  setup: ["core", "platform", "planning", "daemon"],
  cli: [
    "setup",
    "core",
    "platform",
    "front",
    "planning",
    "advice",
    "status",
    "daemon",
    "terminal",
    "remote",
    "transfer",
  ],
};

function* sources(folder) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) yield* sources(path);
    else if (/\.tsx?$/.test(entry.name)) yield path;
  }
}

const IMPORT = /^(?:import|export)\s[^;]*?from\s+"([^"]+)"|import\("([^"]+)"\)/gms;
const importsOf = (file) => Array.from(readFileSync(file, "utf8").matchAll(IMPORT), (match) => match[1] ?? match[2]);
const isTest = (file) => file.endsWith(".test.ts") || file.includes("/testing/");

/** Splits a path below core into the name of its innermost module and the path within that module. */
function moduleOf(parts) {
  const inGroup = GROUPS.has(parts[0]) ? parts.slice(1) : parts;
  const depth = inGroup.slice(0, 2).join("/") in mayImport ? 2 : 1;
  return { name: inGroup.slice(0, depth).join("/"), file: inGroup.slice(depth).join("/") };
}

/** Returns why a file of core may not import the target, or undefined if it may. */
function problemInCore(file, target) {
  if (!target.startsWith("."))
    return target.startsWith("@sherd/client/protocol") ? undefined : "core may not import packages";
  const [side, ...to] = relative(server, resolve(dirname(file), target)).split("/");
  if (side !== "core") return "core may not import from outside core";
  const from = moduleOf(relative(join(server, "core"), file).split("/"));
  const into = moduleOf(to);
  if (from.file.startsWith("machinery/") && into.file.startsWith("families/"))
    return "machinery may not import families";
  if (from.name === into.name) return undefined;
  if (into.name !== "base" && !mayImport[from.name]?.includes(into.name))
    return `${from.name} may not import ${into.name}`;
  return into.file === "index.ts" ? undefined : "another module must be imported through its index.ts";
}

/** The same for a file outside core. */
function problemOutside(file, target) {
  const from = relative(server, file).split("/");
  if (target === "commander" && from[0] !== "cli") return "only cli may parse arguments";
  if (!target.startsWith(".") || from.length === 1) return undefined;
  const [into] = relative(server, resolve(dirname(file), target)).split("/");
  return into === from[0] || outer[from[0]]?.includes(into) ? undefined : `${from[0]} may not import ${into}`;
}

/** The console's page runs in a browser, so it shares only the RESP codecs and the types of its routes with the server. */
function problemInPage(file, target) {
  const isPure = relative(page, file).startsWith("model/");
  if (target === "@sherd/client/protocol" || target === "@msgpack/msgpack") return undefined;
  if (!target.startsWith("."))
    return !isPure && /^(preact|uplot)\b/.test(target)
      ? undefined
      : "this part of the page may not import that package";
  const into = resolve(dirname(file), target);
  if (file === join(page, "model/api.ts") && into === join(server, "daemon/console/api.ts")) return undefined;
  if (file === join(page, "model/command-line.ts") && into === join(server, "core/execution/resp/inline.ts"))
    return undefined;
  return into.startsWith(isPure ? join(page, "model") : page) ? undefined : "this part of the page may not import that";
}

function problemOf(file, target) {
  if (file.startsWith(page)) return problemInPage(file, target);
  return relative(server, file).startsWith("core/") ? problemInCore(file, target) : problemOutside(file, target);
}

/** In these files, a retryable error is the result of a command that has run, and its session stores it. */
const STORES_RETRYABLE_ERRORS = new Set([
  "core/execution/commands/families/keys/expiry-suspension.ts",
  "core/execution/commands/families/server/standby.ts",
  "core/execution/cross-shard/batch.ts",
  "core/execution/state-machine/features/staging.ts",
]);
const RETRYABLE_ERROR = /(?:errorReply\(|kind:)\s*["`](?:CLUSTERDOWN|TRYAGAIN|LOADING)\b|\bas FinalReply\b/g;

/** Reports promises of "no effect" that bypass outcome.ts. A connection's own errors reach no retry loop of a node. */
function uncheckedErrorsIn(file) {
  const name = relative(server, file);
  if (name === "core/execution/commands/machinery/replies/outcome.ts" || STORES_RETRYABLE_ERRORS.has(name)) return [];
  if (name.startsWith("core/service/connection/")) return [];
  const text = readFileSync(file, "utf8");
  return Array.from(text.matchAll(RETRYABLE_ERROR), ({ index }) => {
    const line = text.slice(0, index).split("\n").length;
    return `${relative(root, file)}:${line}: use noEffectError or Outcome.finalReply (commands/machinery/replies/outcome.ts)`;
  });
}

const SENDS_OR_COMPLETES = /\bnode\.(?:execute|coordinate)\(|\.markRunning\(|\boverride complete\(/g;

/** Reports code of a connection that would skip the checks in `RequestSender.send` or `InFlightRequest.complete`. */
function uncheckedRequestsIn(file) {
  const name = relative(server, file);
  if (!name.startsWith("core/service/connection/") || name.endsWith("/request-sender.ts")) return [];
  const text = readFileSync(file, "utf8");
  return Array.from(text.matchAll(SENDS_OR_COMPLETES), ({ index }) => {
    const line = text.slice(0, index).split("\n").length;
    return `${relative(root, file)}:${line}: use RequestSender.send, or override replyForClient (docs/inside/adding.md)`;
  });
}

const problems = [];
const graph = new Map();
for (const file of [...sources(server), ...sources(page)]) {
  if (isTest(file)) continue;
  for (const { line, problem } of levelProblemsIn(relative(server, file), readFileSync(file, "utf8")))
    problems.push(`${relative(root, file)}:${line}: ${problem}`);
  problems.push(...uncheckedErrorsIn(file), ...uncheckedRequestsIn(file));
  const targets = importsOf(file);
  for (const target of targets) {
    const problem = problemOf(file, target);
    if (problem !== undefined) problems.push(`${relative(root, file)}: imports ${target}: ${problem}`);
  }
  const own = targets.filter((target) => target.startsWith("."));
  graph.set(
    file,
    own.map((target) => resolve(dirname(file), target)),
  );
}
for (const cycle of cyclesIn(graph)) {
  const names = cycle.map((file) => relative(server, file));
  problems.push(`import cycle: ${names.join(", ")}`);
}

if (problems.length > 0) {
  console.error(problems.join("\n"));
  console.error(`\n${problems.length} problems with the layering (ARCHITECTURE.md).`);
  process.exit(1);
}
console.log("layering: ok");
