/** The workloads on plain keys and hash fields. Their values are random, so that compression hides no growth. */
import { randomBytes } from "node:crypto";
import { type Call, type Load, textOf } from "./load.ts";

const SESSIONS = { count: 2_000, perStep: 200, ttlSeconds: "1800" };
const PROFILES = { count: 1_000, perStep: 40 };
const CACHE = { valueBytes: 4_096, writesPerStep: 120, readsPerStep: 30, readKeys: 10_000 };
const COUNTERS_PER_STEP = 20;

const newValue = (): string => randomBytes(225).toString("base64");

/** Runs `action` for the next `count` numbers at once. */
const forNext = (round: number, count: number, action: (number: number) => Promise<unknown>): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, (_, at) => action(round * count + at)));

/** Renews the TTLs of sessions in turn. Eviction is approximate, so a missing session is only counted here. */
export function startSessions(load: Load, call: Call): void {
  const values = new Map<string, string>();
  const renew = async (number: number): Promise<void> => {
    const key = `session:${number % SESSIONS.count}`;
    const found = await call("GETEX", key, "EX", SESSIONS.ttlSeconds);
    if (found !== null) {
      if (textOf(found) !== values.get(key)) throw new Error(`${key} has a wrong value`);
      return load.count("renewed sessions");
    }
    if (values.has(key)) load.tolerate("evicted session");
    const value = newValue();
    values.set(key, value);
    await call("SET", key, value, "EX", SESSIONS.ttlSeconds);
  };
  load.repeat("sessions", 1_000, (round) => forNext(round, SESSIONS.perStep, renew));
}

/** Overwrites the fields of one hash in turn. It has no TTL, so each field must have its last acknowledged value. */
export function startProfiles(load: Load, call: Call): void {
  const values = new Map<string, string>();
  const check = async (field: string): Promise<void> => {
    const found = await call("HGET", "profiles", field);
    if ((found === null ? undefined : textOf(found)) !== values.get(field))
      load.fail(`the profile ${field} lost a write`);
  };
  const overwrite = async (number: number): Promise<void> => {
    const [field, value] = [`user-${number % PROFILES.count}`, newValue()];
    await check(field);
    await call("HSET", "profiles", field, value);
    values.set(field, value);
  };
  load.repeat("profiles", 1_000, (round) => forNext(round, PROFILES.perStep, overwrite));
  load.atEnd(async () => void (await Promise.all([...values.keys()].map(check))));
}

/** Writes keys that never return: cache entries, which are evicted, and counters, which expire. */
export function startCache(load: Load, call: Call): void {
  const write = (number: number) => call("SET", `cache:${number}`, randomBytes(CACHE.valueBytes), "EX", "86400");
  load.repeat("cache", 1_000, (round) => {
    const read = (number: number) =>
      call("GET", `cache:${round * CACHE.writesPerStep - ((number * 7_919) % CACHE.readKeys)}`);
    return Promise.all([
      forNext(round, CACHE.writesPerStep, write),
      forNext(round, COUNTERS_PER_STEP, (number) => call("SET", `counter:${number}`, "1", "EX", "5")),
      forNext(round, CACHE.readsPerStep, read),
    ]);
  });
}
