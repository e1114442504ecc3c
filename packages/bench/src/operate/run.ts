import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { figure } from "../published/figures.ts";
import { paragraphs, table } from "../published/tables.ts";
import type { ClientLoad } from "./clients.ts";
import { VALUE_BYTES } from "./keys.ts";
import type { Figures } from "./measure.ts";

/** The rows of the report, in their order. */
const TITLES = {
  load: "load one replica",
  replicate: "go from one replica to three",
  restart: "kill and restart all nodes",
  serve: "serve just after that",
  reboot: "a node catches up",
  replace: "replace a node, with bulk writes",
  split: "split the shard in two",
  compare: "compare the replicas",
  backup: "back up and verify",
  restore: "restore into one replica",
  delete: "delete nine keys in ten",
  scan: "scan the rest after a restart",
} as const;

export type Row = keyof typeof TITLES;

interface State {
  readonly keys: number;
  readonly memoryMib: number;
  readonly figures: Partial<Record<Row, Figures>>;
}

const whole = (number: number): string => Math.round(number).toLocaleString("en-US");

/** The time of these steps does not follow from the size of the data. */
const UNSCALED: readonly Row[] = ["restart", "serve", "reboot", "scan"];

function cellsOf(row: Row, { seconds, clients }: Figures, keys: number): string[] {
  const perGib = UNSCALED.includes(row) ? "" : `${figure((seconds * 2 ** 30) / (keys * VALUE_BYTES))} s`;
  const seen =
    clients === undefined ? ["", ""] : [`${whole(clients.writesPerSecond)}/s`, `${figure(clients.p99Ms)} ms`];
  return [TITLES[row], `${whole(seconds)} s`, perGib, ...seen];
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
    process.stderr.write(`${row}: ${JSON.stringify(figures)}\n`);
  }

  /** Describes the steps after which a node had used more than its budget. */
  excesses(): string[] {
    const { memoryMib, figures } = this.state;
    return Object.entries(figures)
      .filter(([, { peakMib }]) => peakMib > memoryMib)
      .map(
        ([row, { peakMib }]) =>
          `${TITLES[row as Row]}: a node has used ${whole(peakMib)} MiB of a budget of ${whole(memoryMib)}`,
      );
  }

  report(): string {
    const { keys, memoryMib, figures } = this.state;
    const rows = (Object.keys(TITLES) as Row[]).flatMap((row) =>
      figures[row] ? [cellsOf(row, figures[row], keys)] : [],
    );
    const failed = Object.values(figures).reduce((sum, { clients }) => sum + (clients?.failed ?? 0), 0);
    const peakMib = Math.max(...Object.values(figures).map((step) => step.peakMib));
    return paragraphs(
      table(["", "elapsed", "per GiB of values", "clients' writes", "p99"], rows),
      `There are ${whole(keys)} keys with values of ${VALUE_BYTES} bytes. A node's budget is ${whole(memoryMib)} MiB, and the peak RSS is ${whole(peakMib)} MiB. Failed requests: ${whole(failed)}.`,
    );
  }
}
