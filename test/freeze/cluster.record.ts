import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";
import { RespConnection, RespError } from "@sherd/client";
import { ProcessCluster } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { ask, contentsOf } from "../harness/contents.ts";
import { writeEveryType } from "../harness/every-type.ts";
import { run } from "../harness/external-programs.ts";
import {
  type Acknowledged,
  databasesOf,
  hasCoordinator,
  KILLED_RELEASES,
  recordingOf,
  storableContentsOf,
  unfinishedWorkIn,
  type Writer,
} from "../harness/killed-cluster.ts";
import { releasedSherd } from "../harness/released.ts";

/** No recorded key may expire while tests still use the file. */
const FAR_MS = Date.UTC(2200, 0);
/** The directories remember these addresses, and no other test uses them. */
const HOSTS = ["127.0.9.1", "127.0.9.2", "127.0.9.3"];
/** A kill does not always hit a prepared batch. */
const ATTEMPTS_MAX = 6;
/** The strings are so large that a move at the lowest rate takes half a minute. They compress well. */
const [BULK_KEYS, BULK_BYTES] = [90, 100_000];

async function connect({ firstNode: { host, respPort: port } }: ProcessCluster): Promise<RespConnection> {
  const connection = await RespConnection.open({ host, port, inflightMax: 10_000 });
  onTestFinished(() => connection.destroy());
  return connection;
}

/** Writes until the first failure, after which the outcome of one write is unknown. */
async function write(connection: RespConnection, writer: Writer): Promise<void> {
  const increments = writer.keys.map((key) => ["INCR", key]);
  const commands = increments.length === 1 ? increments : [["MULTI"], ...increments, ["EXEC"]];
  for (;;) {
    const replies = await Promise.allSettled(commands.map((command) => connection.call(command)));
    const last = replies.at(-1);
    if (last?.status !== "fulfilled" || last.value instanceof RespError) return;
    writer.acknowledged += 1;
    expect([last.value].flat()).toEqual(writer.keys.map(() => writer.acknowledged));
  }
}

/** Waits until most writers have made progress. A kill may have ended some. */
async function awaitWrites(writers: readonly Writer[]): Promise<void> {
  const goals = writers.map(({ acknowledged }) => acknowledged + 10);
  const done = (): number => writers.filter(({ acknowledged }, at) => acknowledged >= (goals[at] as number)).length;
  await expect.poll(done).toBeGreaterThan(writers.length / 2);
}

async function fill(cluster: ProcessCluster, database: number, hasEveryType: boolean): Promise<void> {
  const connection = await connect(cluster);
  if (database !== 0) await ask(connection, `SELECT ${database}`);
  if (hasEveryType) await writeEveryType(connection, 100, FAR_MS);
  for (let at = 0; at < 100; at += 1) await ask(connection, `SET string:${at} ${at} PXAT ${FAR_MS}`);
}

for (const release of KILLED_RELEASES) {
  const file = recordingOf(release);
  const isCoordinated = hasCoordinator(release);

  test.skipIf(existsSync(file))(`records three killed nodes of ${release}`, { retry: ATTEMPTS_MAX - 1 }, async () => {
    const program = await releasedSherd(release);
    const cluster = new ProcessCluster(await ProcessCluster.plan({ shards: 2, hosts: HOSTS }), { cli: () => program });
    onTestFinished(() => cluster.dispose());
    await cluster.startAll();
    const { host, respPort, httpPort } = cluster.firstNode;
    const admin = async (...args: readonly string[]): Promise<void> => {
      const at = ["--host", host, "--http-port", `${httpPort}`];
      const { code, output } = await run(process.execPath, [program, "cluster", ...args, ...at]);
      expect(code, output).toBe(0);
    };
    await fill(cluster, 0, isCoordinated);
    const connection = await connect(cluster);
    for (let at = 0; at < BULK_KEYS; at += 1)
      await ask(connection, `SET bulk:${at} ${`${at}`.padEnd(BULK_BYTES, "x")}`);
    // A clean restart puts these keys into the store. The later ones are only in the logs.
    await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
    await cluster.startAll();
    const databases = databasesOf(release);
    for (const database of databases.slice(1)) await fill(cluster, database, isCoordinated);
    const contents = await storableContentsOf(respPort, databases, host);

    if (isCoordinated) await admin("reshard", "--shards", "3", "--rate", "0.1");
    const startWriters = async (name: string): Promise<{ writers: Writer[]; ended: Promise<unknown> }> => {
      const writers = Array.from({ length: 16 }, (_, at) => {
        // The tags `a` and `b` are in different shards.
        const keys = isCoordinated && at % 4 > 0 ? [`{a}${name}:${at}`, `{b}${name}:${at}`] : [`${name}:${at}`];
        return { keys, acknowledged: 0 };
      });
      const ended = Promise.all(writers.map(async (writer) => write(await connect(cluster), writer)));
      await awaitWrites(writers);
      return { writers, ended };
    };
    // Node 3 misses acknowledged writes. Node 1 then logs some that node 2 lacks, and that no client sees acknowledged.
    const early = await startWriters("early");
    await cluster.kill("node-3");
    await expect.poll(() => contentsOf(respPort, [0], host).then(() => "served", String)).toBe("served");
    const late = await startWriters("late");
    await cluster.kill("node-2");
    await cluster.kill("node-1");
    await Promise.all([early.ended, late.ended]);

    expect(await unfinishedWorkIn(cluster.names.map((name) => cluster.dataOf(name)))).toEqual({
      hasUnequalTails: true,
      hasPreparedBatch: isCoordinated,
      hasMovingSlot: isCoordinated,
    });
    const acknowledged: Acknowledged = { contents, writers: [...early.writers, ...late.writers] };
    writeFileSync(join(cluster.directory, "acknowledged.json"), JSON.stringify(acknowledged));
    const names = ["cluster.json", "acknowledged.json", "data"];
    const tar = execFileSync("tar", ["cf", "-", "--exclude=logs", "--exclude=lock/*", ...names], {
      cwd: cluster.directory,
      maxBuffer: 2 ** 30,
    });
    const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
    writeFileSync(file, brotliCompressSync(tar, { params }));
  });
}
