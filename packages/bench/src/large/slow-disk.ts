import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const SOURCE = join(import.meta.dirname, "../../src/large/slow-disk.c");

/** Delays the reads and syncs of the processes that have `library` in LD_PRELOAD. It needs Linux and the C compiler `cc`. */
export class SlowDisk {
  readonly #directory: string = mkdtempSync(join(tmpdir(), "sherd-slow-disk-"));
  readonly #control: string = join(this.#directory, "control");
  readonly library: string = join(this.#directory, "slow-disk.so");

  constructor() {
    writeFileSync(this.#control, new Uint32Array(3));
    const define = `-DCONTROL_PATH=${JSON.stringify(this.#control)}`;
    execFileSync("cc", ["-O2", "-shared", "-fPIC", define, "-o", this.library, SOURCE, "-ldl"]);
  }

  /** Applies at once, also to running processes. The latency starts at 0. */
  setLatencyUs(latencyUs: number): void {
    writeFileSync(this.#control, Uint32Array.of(latencyUs, 0), { flag: "r+" });
  }

  /** Like `setLatencyUs`, but for syncs. */
  setSyncLatencyUs(latencyUs: number): void {
    const fields = readFileSync(this.#control);
    fields.writeUInt32LE(latencyUs, 8);
    writeFileSync(this.#control, fields, { flag: "r+" });
  }

  /** The most reads of one process that have waited at the same time, since the latency was set. */
  get concurrentReadsMax(): number {
    return readFileSync(this.#control).readUInt32LE(4);
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true });
  }
}
