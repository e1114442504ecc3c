/**
 * A client inside the lab. `write` sets new keys until its input ends, and appends each acknowledged one to the file
 * `acknowledged`. `verify` reads all of those. Both print a JSON report. The further arguments are the host and the password.
 */
import { randomUUID } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";

const PAUSE_MS = 50;
const COMMAND_MS_MAX = 10_000;
const READS_IN_FLIGHT = 100;

const [mode, host = "", password = ""] = process.argv.slice(2);
const tls = { ca: readFileSync("ca.pem"), cert: readFileSync("client.pem"), key: readFileSync("client.key") };
const redis = new Redis({ host, password, tls, commandTimeout: COMMAND_MS_MAX, retryStrategy: () => PAUSE_MS });
const errors = new Set<string>();
redis.on("error", (error: Error) => errors.add(error.message));

async function write(): Promise<object> {
  process.stdin.resume();
  let [acknowledged, gapMsMax, lastMs] = [0, 0, performance.now()];
  while (!process.stdin.readableEnded) {
    const key = randomUUID();
    // A write that fails may or may not have happened. The test limits the time without an acknowledged one.
    const reply = await redis.set(key, key).catch((error: Error) => void errors.add(error.message));
    gapMsMax = Math.max(gapMsMax, performance.now() - lastMs);
    if (reply === "OK") {
      appendFileSync("acknowledged", `${key}\n`);
      [acknowledged, lastMs] = [acknowledged + 1, performance.now()];
    }
    await sleep(PAUSE_MS);
  }
  return { acknowledged, gapMsMax };
}

async function verify(): Promise<object> {
  const keys = readFileSync("acknowledged", "utf8").trimEnd().split("\n");
  const lost: string[] = [];
  for (let at = 0; at < keys.length; at += READS_IN_FLIGHT) {
    const some = keys.slice(at, at + READS_IN_FLIGHT);
    const values = await Promise.all(some.map((key) => redis.get(key)));
    lost.push(...some.filter((key, index) => values[index] !== key));
  }
  return { lost };
}

console.log(JSON.stringify({ ...(await (mode === "write" ? write() : verify())), errors: [...errors] }));
redis.disconnect();
