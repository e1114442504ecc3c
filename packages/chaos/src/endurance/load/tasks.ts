import { RespConnection } from "@sherd/client";
import { type Address, callsOn, type Load, OUTAGE_MS_MAX, textOf } from "./load.ts";

const TASKS_PER_STEP = 20;

/** Passes numbers through a list behind the proxy. The clients never retry or reconnect, yet each number must arrive once. */
export function startTasks(load: Load, { host, respPort: port }: Address): void {
  const connect = () => callsOn(new RespConnection({ host, port, replyTimeoutMs: OUTAGE_MS_MAX }));
  const [producer, consumer] = [connect(), connect()];
  const pass = async (number: number): Promise<void> => {
    const [popped] = await Promise.all([consumer("BLPOP", "tasks", "0"), producer("RPUSH", "tasks", `${number}`)]);
    const found = textOf((popped as Uint8Array[])[1]);
    if (found !== `${number}`) throw new Error(`task ${found} arrived instead of ${number}`);
  };
  load.repeat("tasks through the proxy", 1_000, (round) =>
    Promise.all(Array.from({ length: TASKS_PER_STEP }, (_, at) => pass(round * TASKS_PER_STEP + at))),
  );
}
