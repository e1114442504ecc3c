/* `sherd events --follow`: prints each event once, through whichever named node replies. */

import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type RespConnection, RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { EVENTS_READ_MAX, parseEventCursor } from "../../core/service/event-log/index.ts";
import { writeFileDurably } from "../../daemon/durable-file.ts";
import type { RespAddress } from "../../remote/address.ts";
import { askOnce } from "../../remote/resp.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import type { Cluster } from "../admin/address.ts";
import { stoppable } from "../interrupt.ts";
import { askForEvents, cellsOf, type Fields, type Listing } from "./listing.ts";

const POLL_MS = 1_000;
/** A node that lacks other nodes' events may be cut off, so the other named nodes get a turn after this many polls. */
const INCOMPLETE_POLLS_MAX = 10;

interface FollowOptions {
  readonly kind?: string;
  readonly json?: boolean | undefined;
  readonly cursorFile?: string;
}

const notify = (message: string): void => void process.stderr.write(`${message}\n`);

function withCursorFile<T>(path: string, use: () => T): T {
  try {
    return use();
  } catch (cause) {
    const detail = `The cursor file ${path} cannot be used: ${(cause as Error).message}.`;
    const advice = "Name a file in a directory that you can write. With a new file, all kept events are printed again.";
    throw new SherdError("SHERD_CONFIG_INVALID", detail, { cause, advice });
  }
}

/** It also writes the file, so that a path that cannot be written fails before anything is printed. */
const openCursorFile = (path: string): string =>
  withCursorFile(path, () => {
    const cursor = existsSync(path) ? readFileSync(path, "utf8").trim() : "";
    if (parseEventCursor(cursor) === undefined)
      throw new Error("it is not a cursor as `sherd events` writes it, in UTF-8");
    writeFileDurably(path, `${cursor}\n`);
    return cursor;
  });

function writeOut(text: string): Promise<void> {
  return new Promise((resolve, reject) =>
    process.stdout.write(text, (cause) =>
      cause
        ? reject(new SherdError("SHERD_OPERATION_FAILED", "Standard output cannot be written.", { cause }))
        : resolve(),
    ),
  );
}

/** A gap becomes a line of its own, so that a log collector gets it too. */
function withGap({ gap, ...event }: Fields): Fields[] {
  if (gap === undefined) return [event];
  const { time, node, kind, since, id } = event;
  const text = `${node} has dropped events of the kind ${kind} from before ${since}, which were not printed`;
  notify(`Gap: ${text}. Its diagnostic log may have them.`);
  return [{ time, node, kind: "gap", text, count: 1, id: `${id}-gap` }, event];
}

/** Returns the reason if another node or a later attempt may succeed, and otherwise throws the error. */
function passingProblemOf(error: unknown): SherdError {
  if (!(error instanceof SherdError)) throw error;
  const { code, cause } = error;
  if (code === "SHERD_UNREACHABLE") return error;
  if (code !== "SHERD_OPERATION_FAILED" || !(cause instanceof RespError) || /^NO(AUTH|PERM)$/.test(cause.kind))
    throw error;
  if (!cause.message.includes("syntax error")) return error;
  return new SherdError(code, "--follow needs a node of release 0.11.0 or later.", {
    advice: "Name an upgraded node.",
  });
}

class Follower {
  readonly #options: FollowOptions;
  readonly #signal: AbortSignal;
  #cursor: string;
  #hasReplied = false;
  #notice = "";

  constructor(options: FollowOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#cursor = options.cursorFile === undefined ? "" : openCursorFile(options.cursorFile);
  }

  async run(cluster: Cluster): Promise<void> {
    while (!this.#signal.aborted) {
      const problems = [await this.#followAt(() => cluster.resp())];
      for (const other of cluster.otherNodes?.() ?? []) problems.push(await this.#followAt(other));
      const [first] = problems;
      if (first === undefined || problems.includes(undefined)) continue;
      if (!this.#hasReplied) throw first;
      this.#report(`No events can be read now. Trying again. ${first.detail}`);
      await this.#pause();
    }
  }

  /** Returns the problem, if one has ended this node's turn. */
  async #followAt(address: () => Promise<RespAddress>): Promise<SherdError | undefined> {
    if (this.#signal.aborted) return undefined;
    try {
      await askOnce(await address(), (connection) => this.#poll(connection));
      return undefined;
    } catch (error) {
      return passingProblemOf(error);
    }
  }

  async #poll(connection: RespConnection): Promise<void> {
    const { kind } = this.#options;
    for (let incomplete = 0; incomplete < INCOMPLETE_POLLS_MAX && !this.#signal.aborted; ) {
      const listing = await askForEvents(connection, { count: EVENTS_READ_MAX, kind, after: this.#cursor });
      this.#hasReplied = true;
      await this.#print(listing);
      const { events, missing } = listing;
      this.#report(
        missing.length === 0 ? "" : `The latest events of unreachable nodes are delayed: ${missing.join(", ")}.`,
      );
      incomplete = missing.length === 0 ? 0 : incomplete + 1;
      if (events.length < EVENTS_READ_MAX) await this.#pause();
    }
  }

  /** The cursor is saved after the output, so a kill in between repeats lines instead of losing them. */
  async #print({ events, cursor = this.#cursor }: Listing): Promise<void> {
    const { json, cursorFile } = this.#options;
    const lineOf = (event: Fields): string => `${json === true ? JSON.stringify(event) : cellsOf(event).join("  ")}\n`;
    if (events.length > 0) await writeOut([...events].reverse().flatMap(withGap).map(lineOf).join(""));
    if (cursorFile !== undefined && cursor !== this.#cursor)
      withCursorFile(cursorFile, () => writeFileDurably(cursorFile, `${cursor}\n`));
    this.#cursor = cursor;
  }

  /** The empty notice means that all is well. */
  #report(notice: string): void {
    if (notice !== this.#notice) notify(notice || "All nodes reply again.");
    this.#notice = notice;
  }

  /** It ends early if the command is stopped. */
  #pause(): Promise<void> {
    return sleep(POLL_MS, undefined, { signal: this.#signal }).catch(() => undefined);
  }
}

export async function follow(cluster: Cluster, options: FollowOptions): Promise<ExitCode> {
  const stopper = new AbortController();
  const follower = new Follower(options, stopper.signal);
  await stoppable(
    () => stopper.abort(),
    () => follower.run(cluster),
  );
  return EXIT.ok;
}
