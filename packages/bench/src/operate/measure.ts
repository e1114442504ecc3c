import { setTimeout as delay } from "node:timers/promises";
import { cpuSecondsOf, memoryMib } from "@sherd/testkit";
import { figure } from "../published/figures.ts";
import { type ClientFigures, type ClientLoad, Clients } from "./clients.ts";
import { BULK_KEYS, load, writeBulk } from "./keys.ts";

const WARM_UP_MS = 3_000;
const LOAD_PARTS = 10;

/** The servers that a step measures. */
export interface Servers {
  /** The port that the clients use. */
  readonly port: number;
  pids(): readonly number[];
}

export interface Figures {
  readonly seconds: number;
  /** The CPU time of all servers, without those that were killed. */
  readonly cpuSeconds: number;
  /** The highest peak RSS of a server since its start. */
  readonly peakMib: number;
  readonly clients?: ClientFigures;
  readonly remark: string;
}

/** The work of a step. It returns a remark for the stored figures, which may be empty. */
export type Work = () => Promise<string>;

export async function measure(servers: Servers, work: Work): Promise<Figures> {
  const before = new Map(servers.pids().map((pid) => [pid, cpuSecondsOf([pid])]));
  const startedMs = performance.now();
  const remark = await work();
  const pids = servers.pids();
  return {
    seconds: (performance.now() - startedMs) / 1_000,
    cpuSeconds: pids.reduce((sum, pid) => sum + cpuSecondsOf([pid]) - (before.get(pid) ?? 0), 0),
    peakMib: Math.max(...pids.map((pid) => memoryMib(pid, "VmHWM"))),
    remark,
  };
}

/** Measures the work while clients run, and then checks their writes. */
export async function measureUnderLoad(
  servers: Servers,
  clientLoad: ClientLoad,
  bulkMibPerSecond: number,
  work: Work,
): Promise<Figures> {
  const clients = new Clients(servers.port, clientLoad, bulkMibPerSecond);
  await delay(WARM_UP_MS);
  const measuring = measure(servers, work);
  await Promise.allSettled([measuring]);
  const figures = { clients: await clients.stop(), ...(await measuring) };
  await clients.check();
  return figures;
}

/** Loads all keys. The remark shows whether the last ones cost more than the first ones. */
export function measureLoad(servers: Servers, keys: number): Promise<Figures> {
  return measure(servers, async () => {
    await writeBulk(servers.port, BULK_KEYS);
    const part = keys / LOAD_PARTS;
    const micros: string[] = [];
    for (let from = 0; from < keys; from += part) {
      const before = cpuSecondsOf(servers.pids());
      await load(servers.port, from, from + part);
      micros.push(figure((1e6 * (cpuSecondsOf(servers.pids()) - before)) / part));
      process.stderr.write(`${from + part} keys, ${micros.at(-1)} µs each\n`);
    }
    return `CPU time per key: ${micros[0]} µs in the first tenth, ${micros.at(-1)} µs in the last`;
  });
}
