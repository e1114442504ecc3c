import type { RespConnection } from "@sherd/client";
import { freePorts, sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { CHECKPOINT_PREFIX } from "../../packages/server/src/core/archive/index.ts";
import { SherdError } from "../../packages/server/src/core/base/index.ts";
import { ClusterSnapshot, Writer } from "../../packages/server/src/transfer/data/index.ts";
import { type CopyJob, copy } from "../../packages/server/src/transfer/jobs/copy.ts";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { dial } from "../harness/users.ts";

/* The tests copy database 1 of a cluster to its database 2. */

let cluster: TestCluster;
let source: RespConnection;
let target: RespConnection;

beforeAll(async () => {
  cluster = await TestCluster.shared({ nodes: 1, shards: 6 });
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  [source, target] = [await dial(cluster, "node-1"), await dial(cluster, "node-1")];
  await Promise.all([ask(source, "FLUSHALL"), ask(source, "SELECT 1"), ask(target, "SELECT 2")]);
  onTestFinished(() => void vi.restoreAllMocks());
});

const names = (prefix: string, length: number): string[] => Array.from({ length }, (_, at) => `${prefix}${at}`);
const setAll = (keys: readonly string[], value: string) =>
  ask(source, `MSET ${keys.map((key) => `${key} ${value}`).join(" ")}`);

function copyHere(changes: Partial<CopyJob> = {}) {
  const address = { host: "127.0.0.1", port: cluster.firstNode.respPort };
  return copy({
    from: { ...address, database: 1 },
    to: { ...address, database: 2 },
    retry: { timeoutMs: 60_000, notify() {} },
    existing: "compare",
    snapshot: "from-sherd",
    monitor: { notify() {}, warn() {}, startProgress: () => ({ update() {}, stop() {} }) },
    ...changes,
  });
}

/** Runs `action` each time before the target receives keys. */
function beforeEachWrite(action: () => Promise<unknown>): void {
  const take = Reflect.get(Writer.prototype, "take");
  vi.spyOn(Writer.prototype, "take").mockImplementation(async function (this: Writer, records) {
    await action();
    return take.call(this, records);
  });
}

test("a copy has each concurrent cross-shard transfer entirely or not at all", async () => {
  const accounts = names("account", 60);
  await setAll(accounts, "0");
  await setAll([...names("other", 3_000), "bank"], "0");
  const payAll = ["MULTI", `DECRBY bank ${accounts.length}`, ...accounts.map((key) => `INCR ${key}`), "EXEC"];
  const pay = () => Promise.all(payAll.map((line) => ask(source, line)));
  beforeEachWrite(pay);
  const stopper = new AbortController();
  const keepPaying = async (): Promise<void> => {
    while (!stopper.signal.aborted) await pay();
  };
  const [report] = await Promise.all([copyHere().finally(() => stopper.abort()), keepPaying()]);
  const [bank, ...balances] = ((await ask(target, `MGET bank ${accounts.join(" ")}`)) as string[]).map(Number);
  expect([...new Set(balances)]).toEqual([Math.abs(Number(bank)) / accounts.length]);
  expect(Number(await ask(source, "GET bank"))).toBeLessThan(Number(bank));
  expect(report).toMatchObject({ problems: [], written: { stored: 3_061 } });
});

test("a copy fails if its snapshot is lost, and the target gets no key of a later moment", async () => {
  const keys = names("{tag}", 3_500);
  await setAll(keys, "old");
  const read = vi.spyOn(ClusterSnapshot.prototype, "read");
  const lose = async (): Promise<void> => {
    await (read.mock.contexts[0] as ClusterSnapshot).close();
    await setAll(keys, "new");
  };
  let lost: Promise<void> | undefined;
  beforeEachWrite(() => (lost ??= lose()));
  await expect(copyHere()).rejects.toThrow(/No reachable replica.*only a part.*--no-snapshot/);
  expect(await ask(target, `MGET ${keys.join(" ")}`)).not.toContain("new");
});

test("a failure of the target is not taken for one of the snapshot", async () => {
  await ask(source, "SET key value");
  vi.spyOn(Writer.prototype, "take").mockRejectedValueOnce(new SherdError("SHERD_OPERATION_FAILED", "It is full."));
  await expect(copyHere()).rejects.toThrow("It is full.");
});

test("a user who may not take snapshots copies only on request, and no copy has the checkpoint of a migration", async () => {
  await ask(source, `MSET key value ${CHECKPOINT_PREFIX}0 {"held":"suspended"}`);
  await ask(source, "ACL SETUSER reader on >secret ~* +@all -sherd.snapshot");
  const [closed] = await freePorts(1);
  const nodes = `127.0.0.1:${closed},127.0.0.1:${cluster.firstNode.respPort}`;
  const run = (user: string, ...options: string[]) =>
    sherd("copy", "--from", `sherd://${user}${nodes}/1`, "--to", `sherd://${nodes}/2`, "--replace", ...options);
  const result = (code: number, text: RegExp) => ({ code, output: expect.stringMatching(text) as string });
  expect(await run("reader:secret@")).toEqual(result(2, /cannot provide a snapshot: NOPERM.*--no-snapshot/));
  expect(await ask(target, "DBSIZE")).toBe(0);
  expect(await run("reader:secret@", "--no-snapshot")).toEqual(result(0, /copied 1 key.*not a snapshot/s));
  expect(await run("")).toEqual(result(0, /copied 1 key.*\na snapshot of/s));
  expect(await ask(target, "KEYS *")).toEqual(["key"]);
});

test.for([
  [1, 1],
  [1, undefined],
  [undefined, 1],
  [undefined, undefined],
] as const)("a copy from database %s to %s of one cluster is refused, also by another address", async ([from, to]) => {
  await ask(source, "SET key value");
  const { respPort, clusterPort } = cluster.firstNode;
  const copying = copyHere({
    from: { host: "localhost", port: respPort, database: from },
    to: { host: "127.0.0.1", port: clusterPort, database: to },
    existing: "replace",
  });
  await expect(copying).rejects.toThrow("the same cluster");
});

test.for([1, undefined])(
  "a copy from database %s onto itself is refused although no keys are counted",
  async (from) => {
    const address = { host: "127.0.0.1", port: cluster.firstNode.respPort };
    const copying = copyHere({ from: { ...address, database: from }, to: { ...address, database: 1 } });
    await expect(copying).rejects.toThrow("the same cluster");
  },
);
