// Layering: who may import whom. Fails with each import that goes up, reaches into another folder past its index.ts, or
// leaves core, and with files that import each other in a circle, be it only for types: none of them can be read alone.
// The compiler keeps Node's types out of core.
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { circlesAmong } from "./circles.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const server = join(root, "packages/server/src");

/** For each folder of core: what it may import besides itself. A folder in a folder that is named here has a door, too. */
const below = {
  base: [],
  env: ["base"],
  gate: ["base"],
  raft: ["base", "env"],
  log: ["base", "env", "raft"],
  store: ["base", "env"],
  tree: ["base"],
  command: ["base", "env", "store", "tree"],
  access: ["base", "command"],
  script: ["base", "command", "access", "resp"],
  machine: ["base", "env", "gate", "raft", "log", "store", "tree", "command", "script"],
  cluster: ["base", "env", "gate", "raft", "log", "store", "command", "machine"],
  replica: ["base", "env", "gate", "raft", "log", "store", "command", "machine", "cluster"],
  messages: ["base", "command", "machine", "cluster"],
  upgrade: ["base", "env", "command", "machine", "cluster", "replica"],
  leadership: ["base", "env", "raft", "log", "cluster", "messages", "replica", "upgrade"],
  routing: ["base", "env", "command", "machine", "cluster", "messages", "replica", "leadership"],
  node: [
    "base",
    "env",
    "gate",
    "raft",
    "log",
    "store",
    "command",
    "script",
    "machine",
    "cluster",
    "messages",
    "replica",
    "upgrade",
    "leadership",
    "routing",
  ],
  peer: ["base", "env", "cluster", "node"],
  resp: ["base", "command"],
  statistics: ["base", "command"],
  pubsub: ["base", "command", "node", "resp"],
  keyspace: ["base", "command", "machine", "node"],
  dispatch: ["base", "command", "access", "gate", "node", "keyspace"],
  "admin/settings": ["base", "command", "pubsub", "statistics"],
  admin: ["base", "command", "access", "cluster", "node", "pubsub", "statistics", "admin/settings"],
  "client/requests": ["base", "command", "access", "machine", "node", "dispatch", "resp", "statistics", "pubsub"],
  "client/state": [
    "base",
    "command",
    "access",
    "node",
    "dispatch",
    "resp",
    "statistics",
    "pubsub",
    "admin",
    "client/requests",
  ],
  "client/refusals": ["base", "command", "access", "pubsub", "client/requests", "client/state"],
  "client/handlers": [
    "base",
    "command",
    "access",
    "node",
    "statistics",
    "pubsub",
    "keyspace",
    "admin",
    "client/requests",
    "client/state",
    "client/refusals",
  ],
  "client/transactions": [
    "base",
    "command",
    "access",
    "gate",
    "node",
    "dispatch",
    "resp",
    "statistics",
    "client/requests",
    "client/state",
    "client/refusals",
    "client/handlers",
  ],
  client: [
    "base",
    "command",
    "machine",
    "access",
    "gate",
    "node",
    "dispatch",
    "resp",
    "statistics",
    "pubsub",
    "admin",
    "client/requests",
    "client/state",
    "client/refusals",
    "client/handlers",
    "client/transactions",
  ],
};
/** Outside core. */
const outer = {
  platform: ["core"],
  front: ["core", "platform"],
  daemon: ["core", "platform", "front"],
  cli: ["core", "platform", "front", "daemon"],
};

function* sources(folder) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) yield* sources(path);
    else if (entry.name.endsWith(".ts")) yield path;
  }
}

const IMPORT = /^(?:import|export)\s[^;]*?from\s+"([^"]+)"|import\("([^"]+)"\)/gms;
const importsOf = (file) => Array.from(readFileSync(file, "utf8").matchAll(IMPORT), (match) => match[1] ?? match[2]);
const isTest = (file) => file.endsWith(".test.ts") || file.includes("/testing/");
/** Of a path below core, as its parts: the innermost folder that has a door. */
const folderOf = ([outer, inner]) => (`${outer}/${inner}` in below ? `${outer}/${inner}` : outer);

/** Why a file of core may not import the target; undefined: it may. */
function problemInCore(file, target) {
  if (!target.startsWith("."))
    return target.startsWith("@sherd/client/protocol") ? undefined : "core imports no package";
  const [side, ...to] = relative(server, resolve(dirname(file), target)).split("/");
  if (side !== "core") return "core knows nothing outside of it";
  const [from, into] = [folderOf(relative(join(server, "core"), file).split("/")), folderOf(to)];
  if (from === into) return undefined;
  if (!(below[from] ?? []).includes(into)) return `${from} stands below ${into}`;
  return to.join("/") === `${into}/index.ts` ? undefined : "other folders are imported through their index.ts";
}

/** The same for a file outside core. */
function problemOutside(file, target) {
  const from = relative(server, file).split("/");
  if (!target.startsWith(".") || from.length === 1) return undefined;
  const [into] = relative(server, resolve(dirname(file), target)).split("/");
  return into === from[0] || outer[from[0]]?.includes(into) ? undefined : `${from[0]} stands below ${into}`;
}

const problems = [];
const graph = new Map();
for (const file of sources(server)) {
  if (isTest(file)) continue;
  const inCore = relative(server, file).startsWith("core/");
  const targets = importsOf(file);
  for (const target of targets) {
    const problem = inCore ? problemInCore(file, target) : problemOutside(file, target);
    if (problem !== undefined) problems.push(`${relative(root, file)}: imports ${target}: ${problem}`);
  }
  const own = targets.filter((target) => target.startsWith("."));
  graph.set(
    file,
    own.map((target) => resolve(dirname(file), target)),
  );
}
for (const circle of circlesAmong(graph)) {
  const names = circle.map((file) => relative(server, file));
  problems.push(`in a circle: ${names.join(", ")}`);
}

if (problems.length > 0) {
  console.error(problems.join("\n"));
  console.error(`\n${problems.length} problems with the layering (ARCHITECTURE.md).`);
  process.exit(1);
}
console.log("layering: sound");
