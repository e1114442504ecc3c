import { expect, test, vi } from "vitest";
import { FETCH_REPLY_CODEC } from "../../execution/state-machine/index.ts";
import { TestCluster } from "./testing/cluster.ts";

const MIB = 1024 * 1024;
const KEYS = Array.from({ length: 8 }, (_, at) => `k${at}`);

function withDocuments(cluster: TestCluster, bytes: number): TestCluster {
  for (const key of KEYS) cluster.direct(["json.set", key, "$", `[1,"${"x".repeat(bytes)}"]`]);
  return cluster;
}

test("EXISTS and DEL fetch no document, and RENAME fetches only its source", () => {
  const cluster = withDocuments(new TestCluster(2), 50_000);
  const decode = vi.spyOn(FETCH_REPLY_CODEC, "decode");
  cluster.direct("expire k1 1000");
  expect(cluster.run(["exists", ...KEYS])).toBe("8");
  expect(cluster.run("rename k0 k1")).toBe("OK");
  expect(cluster.direct("json.strlen k1 [1]")).toBe("50000");
  expect(cluster.run(["del", ...KEYS])).toBe("7");
  const fetchedBytes = decode.mock.calls.reduce((sum, [bytes]) => sum + bytes.length, 0);
  decode.mockRestore();
  expect(Math.round(fetchedBytes / 50_000)).toBe(1);
});

test.each([
  ["json.mget", [...KEYS, "[0]"], `[${KEYS.map(() => '"1"').join(" ")}]`],
  ["json.mset", KEYS.flatMap((key) => [key, "[0]", "2"]), "OK"],
])("%s fetches the pages of all its documents together", (name, args, reply) => {
  const cluster = withDocuments(new TestCluster(2), MIB);
  expect(cluster.run([name, ...args])).toBe(reply);
  expect(cluster.coordinator.counts.rounds).toBeLessThan(KEYS.length);
});

test("a script gets the reply of its protocol, also from documents and filters that must be fetched", () => {
  const cluster = new TestCluster(2);
  cluster.direct(["json.set", "a", "$", `[1,"${"x".repeat(MIB)}"]`]);
  cluster.direct("bf.insert b capacity 100000 items x");
  const text = `local old = redis.call('json.numincrby', 'a', '[0]', 1)
    redis.setresp(3)
    return {old, redis.call('json.numincrby', 'a', '[0]', 1), tostring(redis.call('bf.exists', 'b', 'x'))}`;
  expect(cluster.run(["eval", text, "2", "a", "b"])).toBe('["2" [3] "true"]');
});
