import { setTimeout as sleep } from "node:timers/promises";
import { ClientError, type ClusterConnections } from "@sherd/client";
import { expect, onTestFinished } from "vitest";

const WRITERS = 4;
const PAUSE_MS = 20;

/** A workload that writes each key once. Unlike in `Load`, no later write can hide the loss of an earlier one. */
export class UniqueWrites {
  readonly #connections: ClusterConnections;
  /** For each writer, the keys whose writes were acknowledged. */
  readonly #writers: Promise<Buffer[]>[];
  #stopped = false;

  constructor(connections: ClusterConnections, pauseMs: number = PAUSE_MS, prefix = "unique") {
    this.#connections = connections;
    this.#writers = Array.from({ length: WRITERS }, (_, writer) => this.#write(`${prefix}-${writer}`, pauseMs));
    onTestFinished(() => {
      this.#stopped = true;
    });
  }

  /** Returns the number of acknowledged writes. */
  async stopAndVerify(): Promise<number> {
    this.#stopped = true;
    const written = await Promise.all(this.#writers);
    for (const keys of written) {
      expect(keys.length).toBeGreaterThan(0);
      for (const key of keys) {
        const value = await this.#connections.call(key, ["GET", key]);
        expect(value instanceof Uint8Array ? Buffer.from(value).toString() : value).toBe(key.toString());
      }
    }
    return written.flat().length;
  }

  async #write(prefix: string, pauseMs: number): Promise<Buffer[]> {
    const acknowledged: Buffer[] = [];
    for (let count = 0; !this.#stopped; count += 1) {
      const key = Buffer.from(`${prefix}-${count}`);
      try {
        if ((await this.#connections.call(key, ["SET", key, key])) === "OK") acknowledged.push(key);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
      }
      await sleep(pauseMs);
    }
    return acknowledged;
  }
}
