import { expect, test } from "vitest";
import { EXPIRES_AT_MS_MAX, LEVEL_3 } from "../../../base/index.ts";
import { toExpiryMs } from "../../../rdb/index.ts";
import { NEVER_MS } from "../../../storage/store/index.ts";
import { Entries, Replica } from "../testing/replica.ts";

test("a client can no longer set the placeholder, and one that level 3 has stored still means no TTL", () => {
  const replica = new Replica(1 << 20);
  const log = new Entries().raise(LEVEL_3);
  log.add("sadd old m", `pexpireat old ${NEVER_MS}`, "hset h f v", `hpexpireat h ${NEVER_MS} fields 1 f`);
  replica.apply(log);
  const payload = replica.read("sherd.dump h valkey").slice(1, -1);
  log.addWords("restore", "before", "0", payload);
  log.raise().add("sadd new m", `pexpireat new ${NEVER_MS}`);
  log.addWords("restore", "absolute", "9223372036854775807", payload, "absttl");
  log.addWords("restore", "relative", `${NEVER_MS}`, payload);
  replica.apply(log);
  replica.flush();
  replica.crash();
  expect(replica.read("pexpiretime old")).toBe("-1");
  expect(replica.read("hpexpiretime before fields 1 f")).toBe(`[${NEVER_MS}]`);
  for (const key of ["new", "absolute", "relative"])
    expect(replica.read(`pexpiretime ${key}`)).toBe(`${EXPIRES_AT_MS_MAX}`);
  expect(replica.read("hpexpiretime absolute fields 1 f")).toBe(`[${EXPIRES_AT_MS_MAX}]`);
});

test("a time in an RDB or append-only file never becomes the placeholder", () => {
  expect([NEVER_MS, 2 ** 63].map(toExpiryMs)).toEqual([NEVER_MS - 1, NEVER_MS - 1]);
});
