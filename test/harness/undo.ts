import { readFileSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { RespConnection, RespValue } from "@sherd/client";
import { openArchivedCluster } from "../../packages/server/src/transfer/archive/index.ts";
import { type Command, readStore, Store } from "../../packages/server/src/transfer/data/index.ts";
import type { KeyList } from "../../packages/server/src/transfer/driver/index.ts";
import { openObjectStore } from "../../packages/server/src/transfer/objects/index.ts";
import { type UndoTarget, undo } from "../../packages/server/src/transfer/undo/index.ts";
import type { UndoJob } from "../../packages/server/src/transfer/undo/undo.ts";
import { ask } from "./contents.ts";
import { contentsOf } from "./every-type.ts";

const RETRY = { timeoutMs: 90_000, notify: (): void => {} };

/** Gets each command of the undo's transactions in database 0. `send` passes it on. */
export type Interceptor = (command: Command, send: () => Promise<RespValue>) => Promise<RespValue>;

export interface Undone {
  /** Each key is named as `DATABASE KEY`, in sorted order. */
  readonly restored: string[];
  readonly deleted: string[];
  readonly conflicts: string[];
  readonly raced: string[];
  readonly alreadyUndone: number;
  readonly expired: number;
  readonly leftOut: string[];
}

function namesIn({ named, file }: Pick<KeyList, "named" | "file">): string[] {
  if (file === undefined) return named.map(({ database, key }) => `${database} ${Buffer.from(key).toString()}`).sort();
  const lines = readFileSync(file, "utf8").trimEnd().split("\n");
  rmSync(file);
  return lines.map((line) => Object.values(JSON.parse(line) as object).join(" ")).sort();
}

/** Runs an undo in this process, so that a test can act between two of its commands. */
export async function undoHere(
  { directory, ...server }: { readonly port: number; readonly directory: string; readonly isOnlyRoute?: true },
  target: UndoTarget,
  { intercept, ...options }: Partial<UndoJob> & { readonly intercept?: Interceptor } = {},
): Promise<Undone> {
  const address = { host: "127.0.0.1", ...server };
  const cluster = await openArchivedCluster(address, { destination: directory, users: false });
  const monitor = { notify() {}, warn() {}, startProgress: () => ({ update() {}, stop() {} }) };
  const job = { ...RETRY, cluster, target, monitor, selection: {}, isDryRun: false, prefix: undefined };
  const [objects, { signal }] = [await openObjectStore(directory), new AbortController()];
  const report = await Store.using(address, RETRY, (store) => {
    const connect = store.connect.bind(store);
    if (intercept !== undefined) store.connect = (...args) => intercepted(connect(...args), intercept);
    return undo({ ...job, objects, signal, store, ...options });
  }).finally(() => cluster.close());
  const { restored, deleted, conflicts, raced, alreadyUndone, expired, leftOut } = report;
  return {
    restored: namesIn(restored),
    deleted: namesIn(deleted),
    conflicts: namesIn(conflicts),
    raced: namesIn(raced),
    alreadyUndone,
    expired,
    leftOut: [...leftOut.byReason.keys()],
  };
}

function intercepted(connection: RespConnection, intercept: Interceptor): RespConnection {
  const call = connection.call.bind(connection);
  let previous: Promise<unknown> = Promise.resolve();
  connection.call = (command) => {
    const reply = previous.then(() => intercept(command, () => call(command)));
    previous = Promise.allSettled([reply]);
    return reply;
  };
  return connection;
}

/** Returns the TTL and a digest of each key, by the names of `Undone`. No key may have a space. */
export async function stateAt(port: number): Promise<Map<string, string>> {
  const lines = await Store.using({ host: "127.0.0.1", port }, RETRY, (store) =>
    contentsOf((sink) => readStore(store, sink)),
  );
  return new Map(lines.map((line) => [line.split(" ").slice(0, 2).join(" "), line.split(" ").slice(2).join(" ")]));
}

/** Returns a time that is after all acknowledged writes, and before all that are sent from now on. */
export async function boundary(node: RespConnection): Promise<number> {
  const nowMs = async (): Promise<number> => {
    const [seconds, microseconds] = (await ask(node, "TIME")) as string[];
    return Number(seconds) * 1_000 + Math.floor(Number(microseconds) / 1_000);
  };
  // The nodes' estimates of the cluster's time differ slightly.
  const timeMs = (await nowMs()) + 100;
  while ((await nowMs()) <= timeMs + 100) await sleep(20);
  return timeMs;
}
