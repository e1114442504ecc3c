/*
 * What becomes of each part of a client's state when a proxy replaces its connection. The table must name every member
 * of `Client` that is not a method, so new state does not compile until it has a row.
 */

import type { LaneState } from "../../../execution/commands/index.ts";
import type { Tracker } from "../../tracking/index.ts";
import type { Client } from "../state/index.ts";

type StateName = {
  [Name in keyof Client]: Client[Name] extends (...args: never) => unknown ? never : Name;
}[keyof Client];

/**
 * - A function returns the command that restores the state, or false if a new connection needs none. These commands come
 *   from the node, so that a proxy of another release restores the state too.
 * - `proxy`: the proxy keeps the state itself, or makes up for its loss.
 * - `disconnects`: the state cannot be restored, so `ConnectionState` tells the proxy to disconnect the client.
 * - `connection`: it describes only this connection or its commands in flight, and starts again with the next one.
 * - `derived`: it is computed from other state.
 */
type Handling = ((client: Client) => string[] | false) | "proxy" | "disconnects" | "connection" | "derived";

const option = (name: string, value: boolean | "slot" | undefined): string[] | false =>
  value !== undefined && ["SHERD.OPTION", name, value === "slot" ? value : value ? "yes" : "no"];

/** HELLO needs no permission, unlike CLIENT SETNAME. */
function hello({ resp, name, knowsSherd }: Client): string[] | false {
  const options = [...(name === "" ? [] : ["SETNAME", name]), ...(knowsSherd ? ["WITHPORTS"] : [])];
  return (resp === 3 || options.length > 0) && ["HELLO", `${resp}`, ...options];
}

const trackingCommandOf = ({ options: { mode, isNoLoop }, prefixes }: Tracker): string[] => [
  "CLIENT",
  "TRACKING",
  "ON",
  ...(mode === "default" ? [] : [mode]),
  ...(isNoLoop ? ["NOLOOP"] : []),
  ...[...prefixes].flatMap((prefix) => ["PREFIX", prefix]),
];

/** The commands run in the order of this table. */
const HANDLING: Readonly<Record<StateName, Handling>> = {
  resp: hello,
  name: hello,
  knowsSherd: hello,
  libraryName: ({ libraryName }) => libraryName !== "" && ["CLIENT", "SETINFO", "LIB-NAME", libraryName],
  libraryVersion: ({ libraryVersion }) => libraryVersion !== "" && ["CLIENT", "SETINFO", "LIB-VER", libraryVersion],
  database: ({ database }) => database !== 0 && ["SELECT", `${database}`],
  isReadOnly: ({ isReadOnly }) => isReadOnly && ["READONLY"],
  atomicMultiKeyCommands: (client) => option("atomic-multi-key-commands", client.atomicMultiKeyCommands),
  orderedPipelines: (client) => option("ordered-pipelines", client.orderedPipelines),
  isStandbyWriter: ({ isStandbyWriter }) => isStandbyWriter && ["SHERD.STANDBY", "WRITER"],
  // Any other tracking client is disconnected.
  tracker: ({ tracker }) => tracker?.acceptsFullInvalidation === true && trackingCommandOf(tracker),

  // The proxy repeats AUTH and SHERD.VIA.
  user: "proxy",
  passwordHash: "proxy",
  address: "proxy",
  proxyToken: "proxy",
  needsPassword: "proxy",
  proxyOrder: "proxy",
  // SHERD.VIA WRITTEN stands for the shards that WAIT must ask.
  order: "proxy",
  // The proxy queues the commands again, and a lost WATCH fails EXEC.
  transaction: "proxy",
  // The proxy applies CLIENT REPLY itself.
  replies: "proxy",

  selectFailed: "disconnects",
  isMonitor: "disconnects",
  subscriber: "disconnects",
  inbox: "disconnects",

  // The tracking client is told that its redirection is broken, or is disconnected.
  isRedirectTarget: "connection",
  // These only spare a connection at a demotion, and the proxy hides its loss.
  sparedUpTo: "connection",
  readsArchive: "connection",
  // Both are always false on the port that a proxy uses.
  redirect: "connection",
  isOnClusterPort: "connection",
  lane: "connection",
  id: "connection",
  socket: "connection",
  openedMs: "connection",
  connectedMs: "connection",
  activeMs: "connection",
  inputBytes: "connection",
  commands: "connection",
  authFailures: "connection",
  lastCommand: "connection",
  spelling: "connection",
  asyncReply: "connection",
  onAttemptEnd: "connection",
  isInExec: "connection",
  closed: "connection",
  isHalfClosed: "connection",
  backlog: "connection",
  parser: "connection",
  requests: "connection",
  loadGuard: "connection",

  allowStale: "derived",
  publicId: "derived",
  countsAllNodes: "derived",
  isAuthenticated: "derived",
  blockedBy: "derived",
  unsentBytes: "derived",
  retainedBytes: "derived",
  isListening: "derived",
  hasPartialInput: "derived",
  hasPendingCommands: "derived",
  waitsForNode: "derived",
  usage: "derived",
};

const RESTORERS = [...new Set(Object.values(HANDLING))].filter((handling) => typeof handling === "function");

/** Returns the commands that give a new connection this client's state, after AUTH. */
export const commandsToRestore = (client: Client): string[][] =>
  RESTORERS.map((restorer) => restorer(client)).filter((command) => command !== false);

/** The state that does not affect a request to one shard, apart from the protocol in `hello`. */
const IGNORED_BY_LANES: ReadonlySet<Handling> = new Set([
  hello,
  HANDLING.libraryName,
  HANDLING.libraryVersion,
  HANDLING.atomicMultiKeyCommands,
  HANDLING.orderedPipelines,
]);

/** A lane takes over the user, the protocol and the database. Any other state, also a future one, rules lanes out. */
export function laneStateOf(client: Client): LaneState | undefined {
  const { user, resp, name } = client;
  if (user === undefined || client.selectFailed || client.isListening || client.tracker !== undefined) return undefined;
  const setup = resp === 3 ? [["HELLO", "3"]] : [];
  for (const restorer of RESTORERS) {
    const command = !IGNORED_BY_LANES.has(restorer) && restorer(client);
    if (command === false) continue;
    if (restorer !== HANDLING.database) return undefined;
    setup.push(command);
  }
  return { user: user.name, setup, name };
}
