import { RespError } from "@sherd/client";
import { expect, test } from "vitest";
import { index, LEVEL_NEWEST, latin1, latin1Bytes, SLOT_COUNT, slot } from "../../../core/base/index.ts";
import { SNAPSHOT_ROWS_CODEC } from "../../../core/execution/state-machine/index.ts";
import type { KeyedRows, PinnedRows } from "../../../core/storage/store/index.ts";
import { flush, makeKeyspace } from "../../../core/storage/store/testing/steps.ts";
import { row, World } from "../../../core/storage/store/testing/world.ts";
import { openSource } from "../export-source.ts";
import { OutageTimeout } from "../store/retrier.ts";
import type { Store } from "../store/store.ts";
import { ClusterSnapshot } from "./cluster-snapshot.ts";

test("a backup passes tombstones in requests of limited work, and misses no key", async () => {
  const world = new World();
  world.engine.tombstonesPerStep = 1;
  const keyspace = makeKeyspace(world);
  const keys = Array.from({ length: 150 }, (_, at) => [slot(at >> 2), latin1Bytes(`k${100 + at}`)] as const);
  const kept = ["k132", "k140", "k249"];
  for (const key of keys) keyspace.put(...key, row("v"));
  keyspace.setAppliedIndex(index(1));
  flush(world);
  for (const key of keys) if (!kept.includes(latin1(key[1]))) keyspace.delete(...key);
  keyspace.setAppliedIndex(index(2));
  const pinned = world.get<PinnedRows>((done) => world.store?.pinRows(keyspace, done));

  const counts: number[] = [];
  const readKeys = async (command: readonly unknown[]): Promise<Uint8Array> => {
    const [slots, after] = [{ from: Number(command[5]), to: Number(command[6]) }, command[7] as Uint8Array];
    const found = world.get<KeyedRows | undefined>((done) => pinned.keys(0, slots, after, done, true)) as KeyedRows;
    counts.push(found.rows.length);
    return SNAPSHOT_ROWS_CODEC.encode(found);
  };
  const store = {
    topology: { kind: "sherd" },
    address: { host: "127.0.0.1", port: 0 },
    call: async () => ["1-1", 0, LEVEL_NEWEST, [[1, [[0, SLOT_COUNT - 1]], [kept.length], []]], "cluster"],
    callOnce: async () => "OK",
    retry: (send: () => unknown) => send(),
    connect: () => ({ call: readKeys, destroy() {} }),
  };
  const snapshot = await ClusterSnapshot.open(store as unknown as Store);
  const names: string[] = [];
  await snapshot.read(
    { take: async (records) => void names.push(...records.map(({ key }) => latin1(key))), async leaveOut() {} },
    [0],
  );
  await snapshot.close();
  expect([names, counts]).toEqual([kept, [0, 2, 0, 0, 1]]);
});

test.for([
  ["a later format level", ["1-1", 0, LEVEL_NEWEST + 1, [], "cluster"], "the cluster's version of sherd"],
  ["a missing permission", new RespError("NOPERM no"), "+sherd.snapshot"],
  ["an outage", new OutageTimeout("SHERD_OPERATION_FAILED", "It was unavailable."), "was unavailable"],
] as const)(
  "%s fails an export, with its cause and the option that does without a snapshot",
  async ([, reply, cause]) => {
    const store = {
      name: "node-1",
      topology: { kind: "sherd" },
      call: () => (reply instanceof OutageTimeout ? Promise.reject(reply) : Promise.resolve(reply)),
      callOnce: async () => "OK",
    };
    const opening = openSource(store as unknown as Store);
    await expect(opening).rejects.toThrow(cause);
    await expect(opening).rejects.toMatchObject({ advice: expect.stringMatching(/^(?!.*write).*--no-snapshot/) });
  },
);
