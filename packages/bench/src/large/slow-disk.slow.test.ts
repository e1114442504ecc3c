import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { SlowDisk } from "./slow-disk.ts";

const PLATFORM = new URL("../../../server/dist/platform/", import.meta.url).href;
const KEYS = 40;

/** Sets up the real engine as an embedded node does, and closes it while a read of many blocks is in flight. */
const PROGRAM = `
  import { openLevelEngine } from "${PLATFORM}leveldb/index.js";
  import { joinThreadPool } from "${PLATFORM}thread-pool.js";
  process.env.UV_THREADPOOL_SIZE = "48"; // This is too late to have an effect.
  const [path, nodes] = process.argv.slice(1);
  joinThreadPool()();
  for (let node = 0; node < nodes; node += 1) joinThreadPool();
  const engine = await openLevelEngine({ fatal(error) { throw error; } }, { path });
  const keys = Array.from({ length: 3 * ${KEYS} }, (_, at) => Buffer.from("key:" + (100 + at)));
  const batch = engine.batch();
  for (const key of keys) batch.put(key, Buffer.alloc(8000, key));
  await new Promise((done) => batch.write(done));
  await new Promise((done) => engine.writeMemtable(done));
  const asked = keys.filter((_, at) => at % 3 === 0);
  engine.getMany(asked, (values) => console.log("" + values.filter((value, at) => Buffer.alloc(8000, asked[at]).equals(value)).length));
  engine.close(() => console.log("closed"));
`;

test.runIf(process.platform === "linux").each([
  { threads: "48", nodes: 1, readsMin: 3, readsMax: 32 },
  { threads: undefined, nodes: 1, readsMin: 2, readsMax: 2 },
  { threads: undefined, nodes: 3, readsMin: 1, readsMax: 1 },
])(
  "cold reads overlap and leave threads for the WAL, with $nodes nodes and UV_THREADPOOL_SIZE=$threads",
  { timeout: 120_000 },
  async ({ threads, nodes, readsMin, readsMax }) => {
    const disk = new SlowDisk();
    const path = mkdtempSync(join(tmpdir(), "sherd-cold-"));
    onTestFinished(() => {
      disk.remove();
      rmSync(path, { recursive: true });
    });
    disk.setLatencyUs(50_000);
    const env = { ...process.env, LD_PRELOAD: disk.library, UV_THREADPOOL_SIZE: threads, UV_USE_IO_URING: "0" };
    const args = ["--input-type=module", "--eval", PROGRAM, path, `${nodes}`];
    const { stdout } = await promisify(execFile)(process.execPath, args, { env });
    expect(stdout).toBe(`${KEYS}\nclosed\n`);
    expect(disk.concurrentReadsMax).toBeGreaterThanOrEqual(readsMin);
    expect(disk.concurrentReadsMax).toBeLessThanOrEqual(readsMax);
  },
);
