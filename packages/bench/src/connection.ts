// node packages/bench/dist/connection.js [--seconds N]
//
// Measures the CPU cost of connection handling per command, from request bytes to reply bytes. The "constant" node
// gives every command the same reply, which isolates the connection code. The "map" node runs the commands on a Map,
// which adds the cost of the commands and their rows.

import { encodeCommand } from "@sherd/client/protocol";
import { groupId, LARGE_REQUEST_LIMITS, LEVEL_NEWEST, nodeId, REQUEST_LIMITS } from "sherd/core/base";
import { ReplyMemory } from "sherd/core/execution/admission";
import { type CommandContext, type Handler, OK, RETHROW, type Reply, runHandler } from "sherd/core/execution/commands";
import type { NodeApi, Request } from "sherd/core/node";
import { newPathCounts } from "sherd/core/node";
import type { ServerInfo } from "sherd/core/service/admin";
import { type ClientSocket, Connections } from "sherd/core/service/connection";
import type { Row } from "sherd/core/storage/store";

const KEYS = 10_000;
const VALUE_BYTES = 80;
const id = nodeId("a".repeat(40));

/** The same implementation of `Env.latin1` that a real node uses. */
const toLatin1 = (bytes: Uint8Array): string => Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length);

interface NodeKind {
  readonly constant: boolean;
  readonly deferred: boolean;
}

class FakeNode {
  readonly rows: Map<string, Row> = new Map();
  readonly #waiting: Request[] = [];
  readonly #listeners: (() => void)[] = [];
  readonly #kind: NodeKind;
  readonly #context: CommandContext;
  readonly #value: Reply = { type: "bulk", bytes: new Uint8Array(VALUE_BYTES) };

  constructor(kind: NodeKind) {
    this.#kind = kind;
    const rows = this.rows;
    this.#context = {
      nowMs: 0,
      missCount: 0,
      version: 1,
      level: LEVEL_NEWEST,
      get: (_slot, key) => rows.get(toLatin1(key)) ?? null,
      metadata: (_slot, key) => rows.get(toLatin1(key)) ?? null,
      put: (_slot, key, row) => void rows.set(toLatin1(key), row),
      exists: (_slot, key) => rows.has(toLatin1(key)),
      delete: (_slot, key) => rows.delete(toLatin1(key)),
      change: () => undefined,
      isUnexpired: () => true,
      expiryCutoffMs: () => 0,
      pages: { paging: { rowBytesMax: Number.POSITIVE_INFINITY } } as never,
      slotIn: (_database, slot) => slot,
      lastSwapOf: () => 0,
      latin1: toLatin1,
      keysOf: () => [],
      keyCount: () => rows.size,
      lengthOf: (_slot, key) => rows.get(toLatin1(key))?.payload.length ?? 0,
      accessCountOf: () => 0,
      charge: () => true,
      workLeft: Number.POSITIVE_INFINITY,
      replyBytesMax: Number.POSITIVE_INFINITY,
      scripts: undefined as never,
    };
  }

  get api(): NodeApi {
    return {
      id,
      mapIsCurrent: true,
      slowdown: { admits: () => true },
      exceptions: RETHROW,
      keyChanges: { coversAll: false, covers: () => false, renew: () => {}, newWriter: () => "", listen: () => {} },
      requestLimits: REQUEST_LIMITS,
      largeRequests: LARGE_REQUEST_LIMITS,
      meter: { add: () => {} },
      map: { version: 0 } as never,
      recovery: undefined as never,
      shardOf: () => groupId(1),
      leaderOf: () => undefined,
      isUp: () => true,
      isVoteOnly: () => false,
      execute: (request) => {
        if (this.#kind.deferred) this.#waiting.push(request);
        else this.#run(request);
      },
      admission: {
        runIfAdmitted: (_turn, work) => work(),
        replies: new ReplyMemory(),
        beginWrite: () => true,
        endWrite: () => {},
      },
      coordinate: () => {
        throw new Error("a single shard refuses nothing");
      },
      costOf: () => 0,
      readLocally: () => false,
      rulesOf: () => undefined as never,
      status: () => undefined as never,
      nowMs: 0,
      onTick: () => {},
      inspect: () => undefined as never,
      latencySources: [],
      queryProgress: () => {},
      activeExpiry: true,
      onMap: () => {},
      changeUsers: () => {},
      publish: () => {},
      onPublished: () => {},
      recordEvent: () => undefined,
      warnRateLimited: () => {},
      requestIteration: () => {},
      changeMembers: () => undefined,
      ownerChanges: 0,
      isCoordinatorSaturated: false,
      pathCounts: newPathCounts(),
      atomicReads: { reads: 0, conflicts: 0 },
      changeSettings: () => undefined,
      archive: undefined as never,
      recordBackup: () => undefined,
      changeComparison: () => undefined,
      reshard: () => undefined,
      cancelReshard: () => undefined,
      finishUpgrade: () => undefined,
      retryCommand: () => undefined,
      skipCommand: () => undefined,
      onIterationEnd: (listener) => void this.#listeners.push(listener),
    };
  }

  pass(): void {
    for (const request of this.#waiting) this.#run(request);
    this.#waiting.length = 0;
    for (const listener of this.#listeners) listener();
  }

  #run(request: Request): void {
    if (this.#kind.constant) request.complete(request.args.length === 1 ? this.#value : OK);
    else request.complete(runHandler(request.spec.run as Handler, this.#context, request.slot, request.args) as Reply);
  }
}

class Sink implements ClientSocket {
  readonly remoteAddress = "";
  readonly localAddress = "";
  readonly pendingBytes = 0;
  bytes = 0;
  write(bytes: Uint8Array): boolean {
    this.bytes += bytes.length;
    return true;
  }
  pause(): void {}
  resume(): void {}
  close(): void {}
  destroy(): void {}
}

const serverInfo: ServerInfo = {
  version: "0",
  processId: 0,
  system: "",
  nodeVersion: "",
  wallMs: () => 0,
  uptimeMs: () => 0,
  memory: () => ({ residentBytes: 0, heapBytes: 0 }),
  memoryBytes: 0,
  cpu: () => ({ userSeconds: 0, systemSeconds: 0 }),
  directory: "",
  debugCommand: "no",
  stall: () => {},
  secrets: { sha256Hex: () => "", randomBytes: (count) => new Uint8Array(count) },
};

function chunksOf(command: "GET" | "SET", pipeline: number): Uint8Array[] {
  const value = "v".repeat(VALUE_BYTES);
  const chunks: Uint8Array[] = [];
  for (let at = 0; at < KEYS; at += pipeline) {
    const commands: Uint8Array[] = [];
    for (let i = 0; i < pipeline; i += 1) {
      const key = `key:{${at}}:${String(i).padStart(12, "0")}`;
      commands.push(encodeCommand(command === "GET" ? ["GET", key] : ["SET", key, value]));
    }
    chunks.push(Buffer.concat(commands));
  }
  return chunks;
}

/**
 * Returns the CPU time per command, including garbage collection. Unlike wall time, it excludes other work on the host.
 */
function measure(command: "GET" | "SET", pipeline: number, kind: NodeKind, seconds: number): number {
  const node = new FakeNode(kind);
  const connections = new Connections(node.api, serverInfo);
  const sink = new Sink();
  const connection = connections.open(sink, true);
  if (connection === undefined) throw new Error("the connection was refused");
  for (const chunk of chunksOf("SET", pipeline)) {
    connection.onData(new Uint8Array(chunk));
    node.pass();
  }
  const chunks = chunksOf(command, pipeline);
  const round = (): void => {
    for (const chunk of chunks) {
      connection.onData(chunk);
      node.pass();
    }
  };
  const commandsARound = chunks.length * pipeline;
  for (let warm = 0; warm < 200_000; warm += commandsARound) round();
  const before = sink.bytes;
  const from = process.cpuUsage();
  let commands = 0;
  let usedMicros = 0;
  while (usedMicros < seconds * 1e6) {
    round();
    commands += commandsARound;
    const { user, system } = process.cpuUsage(from);
    usedMicros = user + system;
  }
  if (sink.bytes === before) throw new Error("nothing was answered");
  return usedMicros / commands;
}

const at = process.argv.indexOf("--seconds");
const seconds = at < 0 ? 1 : Number(process.argv[at + 1]);
console.log(`µs of CPU per command, ${VALUE_BYTES}-byte values, one connection`);
for (const constant of [true, false]) {
  for (const deferred of [false, true]) {
    for (const command of ["GET", "SET"] as const) {
      for (const pipeline of [1, 16]) {
        const cost = measure(command, pipeline, { constant, deferred }, seconds).toFixed(3);
        const when = deferred ? "at the end of the iteration" : "immediately";
        console.log(
          `${command} pipeline ${pipeline}, ${constant ? "constant" : "map"} node, answered ${when}: ${cost}`,
        );
      }
    }
  }
}
