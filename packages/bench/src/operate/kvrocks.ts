import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { kvrocks, type Server } from "../large/servers.ts";
import { checkSample, textOf } from "./keys.ts";
import { measureLoad, measureUnderLoad } from "./measure.ts";
import { COPY_BULK_MIB_PER_SECOND, type Run } from "./run.ts";

const POLL_MS = 500;
const OPTIONS = {
  // Kvrocks would sync each command of a pipeline separately, and the load would take hours.
  "rocksdb.write_options.sync": "no",
  // These are its defaults. A replica needs the old logs after its full sync.
  "rocksdb.wal_ttl_seconds": 10_800,
  "rocksdb.wal_size_limit_mb": 16_384,
  "use-rsid-psync": "yes",
};

async function ask({ port }: Server, ...command: string[]): Promise<string> {
  const connection = await RespConnection.open({ host: "127.0.0.1", port });
  const reply = await connection.call(command);
  connection.close();
  return textOf(reply);
}

async function offsetOf(server: Server): Promise<number> {
  return Number(/master_repl_offset:(\d+)/.exec(await ask(server, "INFO", "replication"))?.[1]);
}

/** The replica is current when it has all that the primary had one poll earlier. */
async function fullSync(primary: Server, replica: Server): Promise<string> {
  // A history of its own keeps the replica from replaying the primary's whole log instead.
  await ask(replica, "SET", "own", "history");
  await ask(replica, "SLAVEOF", "127.0.0.1", `${primary.port}`);
  for (;;) {
    const offset = await offsetOf(primary);
    await delay(POLL_MS);
    if ((await offsetOf(replica)) >= offset) break;
  }
  return `full syncs: ${/sync_full:(\d+)/.exec(await ask(primary, "INFO", "stats"))?.[1]}`;
}

/** Loads the keys into one Kvrocks, and then gives it a replica under load. */
export async function measureKvrocks(run: Run): Promise<void> {
  const { keys, memoryMib } = run.state;
  const system = kvrocks({ memoryMib, compresses: true }, OPTIONS);
  const directory = join(run.directory, "kvrocks");
  try {
    await system.run(directory, async (primary) => {
      const { port } = primary;
      run.record("kvrocks-load", await measureLoad({ port, pids: () => [primary.pid()] }, keys));
      await system.run(directory, async (replica) => {
        const both = { port, pids: () => [primary.pid(), replica.pid()] };
        const figures = await measureUnderLoad(both, run.clientLoad, COPY_BULK_MIB_PER_SECOND, () =>
          fullSync(primary, replica),
        );
        await checkSample(replica.port, keys, false);
        run.record("kvrocks-sync", figures);
      });
    });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
