import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { figure } from "../published/figures.ts";
import { table } from "../published/tables.ts";
import type { ClientLoad } from "./clients.ts";
import { VALUE_BYTES } from "./keys.ts";
import type { Figures } from "./measure.ts";

/** Clients write this much more while a lost replica is copied. */
export const COPY_BULK_MIB_PER_SECOND = 8;

/** The rows of the report, in their order. */
const TITLES = {
  load: "load one replica",
  "kvrocks-load": "*Kvrocks: load*",
  replicate: "go from one replica to three",
  restart: "kill and restart all nodes, with a cold page cache",
  serve: "only serve the clients, just after that",
  reboot: "a node returns",
  replace: "replace a node, with bulk writes",
  "kvrocks-sync": "*Kvrocks: full sync, with bulk writes*",
  split: "split the shard in two",
  compare: "compare the replicas",
  backup: "back up, and verify the backup",
  restore: "restore into one replica",
  delete: "delete nine keys in ten",
  scan: "scan the remaining keys after another restart",
} as const;

export type Row = keyof typeof TITLES;

interface State {
  readonly keys: number;
  readonly memoryMib: number;
  readonly figures: Partial<Record<Row, Figures>>;
}

const whole = (number: number): string => Math.round(number).toLocaleString("en-US");

function cellsOf(row: Row, { seconds, cpuSeconds, peakMib, clients, remark }: Figures): string[] {
  const seen =
    clients === undefined
      ? ["", "", "", ""]
      : [
          `${whole(clients.writesPerSecond)}/s`,
          `${figure(clients.p99Ms)} ms`,
          `${figure(clients.maxMs)} ms`,
          whole(clients.failed),
        ];
  return [TITLES[row], `${whole(seconds)} s`, `${whole(cpuSeconds)} s`, `${whole(peakMib)} MiB`, ...seen, remark];
}

/** The sizes and results of one run. They are stored in its directory, so that its steps can run separately. */
export class Run {
  readonly directory: string;
  readonly state: State;
  readonly clientLoad: ClientLoad;
  readonly #path: string;

  constructor(directory: string, clientLoad: ClientLoad, memoryMib: number) {
    const { keys } = clientLoad;
    this.clientLoad = clientLoad;
    mkdirSync(directory, { recursive: true });
    this.directory = directory;
    this.#path = join(directory, "run.json");
    this.state = existsSync(this.#path)
      ? (JSON.parse(readFileSync(this.#path, "utf8")) as State)
      : { keys, memoryMib, figures: {} };
    if (this.state.keys !== keys || this.state.memoryMib !== memoryMib)
      throw new RangeError(
        `the run in ${directory} needs --keys ${this.state.keys} --memory-mib ${this.state.memoryMib}`,
      );
  }

  has(row: Row): boolean {
    return this.state.figures[row] !== undefined;
  }

  record(row: Row, figures: Figures): void {
    this.state.figures[row] = figures;
    writeFileSync(this.#path, `${JSON.stringify(this.state, undefined, 2)}\n`);
    process.stderr.write(`${cellsOf(row, figures).join(" | ")}\n`);
  }

  report(): string {
    const { keys, memoryMib, figures } = this.state;
    const rows = (Object.keys(TITLES) as Row[]).flatMap((row) => (figures[row] ? [cellsOf(row, figures[row])] : []));
    const head = ["", "elapsed", "servers' CPU", "peak RSS", "clients' writes", "p99", "longest", "failed", ""];
    return `**${whole(keys)} keys with values of ${VALUE_BYTES} bytes, and ${whole(memoryMib)} MiB for each server:**\n\n${table(head, rows)}`;
  }
}
