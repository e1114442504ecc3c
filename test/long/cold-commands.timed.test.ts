/** Each command that is declared long runs on a large, cold value, and a quiet client does not wait for long. */
import { RespConnection, RespError } from "@sherd/client";
import { Bystanders } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { latin1Bytes } from "../../packages/server/src/core/base/index.ts";
import {
  type CommandSpec,
  commandByName,
  commandsByOpcode,
  mayBeLong,
  shardCommandOf,
} from "../../packages/server/src/core/execution/commands/index.ts";
import { TestCluster } from "../harness/cluster.ts";
import { DUMPED, familiesOf, type Line, startOfReply, upTo } from "../harness/long-commands.ts";

const FAMILIES = familiesOf(400_000);
const CACHE_MIB = 16;
/** On two slow cores, most commands take less than 2 s, and the longest about 7 s. */
const WAIT_MS_MAX = 10_000;
/** DELREF seeks each entry seven times, also in memory. Those lookups are charged, so they belong to the format level. */
const DELREF_WAIT_MS_MAX = 40_000;

test.for(Object.entries(FAMILIES))("%s", { timeout: 900_000 }, async ([, { fill, cases }]) => {
  const args = (): string[] => ["--memory-mib", "2048", "--cache-mib", `${CACHE_MIB}`];
  const node = (await TestCluster.start({ nodes: 1, shards: 1, args })).firstNode;
  const admin = new RespConnection({ host: node.host, port: node.respPort, replyTimeoutMs: 120_000 });
  onTestFinished(() => admin.destroy());
  const callAll = async (commands: readonly Line[]): Promise<void> => {
    const replies = await Promise.all(commands.map((command) => admin.call(command)));
    expect(replies.find((reply) => reply instanceof RespError)).toBeUndefined();
  };
  for (const batch of fill) await callAll(batch());
  const quiet = new Bystanders([node], 1);
  const waits: (readonly [number, string])[] = [];
  for (const text of cases) {
    const dumped = text.includes(DUMPED) ? ((await admin.call(["dump", "k"])) as Uint8Array) : "";
    const line = text.split(" ").map((word) => (word === DUMPED ? dumped : word));
    if (line.includes("w")) await callAll([["copy", "k", "w", "replace"]]);
    // These writes flush the value, and then displace it from the cache.
    await callAll(upTo(4 * CACHE_MIB).map((at) => ["setrange", `filler${at}`, `${(1 << 20) - 1}`, "x"]));
    quiet.takeLongestMs();
    expect.soft(await startOfReply(node.respPort, line), text).not.toMatch(/^-/);
    await callAll([["set", "after", "1"]]);
    waits.push([Math.round(quiet.takeLongestMs()), text]);
  }
  await quiet.stopAndCheck();
  waits.sort(([one], [other]) => other - one);
  console.log(waits.map(([ms, text]) => `${`${ms}`.padStart(6)} ms  ${text}`).join("\n"));
  expect(waits.filter(([ms, text]) => ms > (text.includes("delref") ? DELREF_WAIT_MS_MAX : WAIT_MS_MAX))).toEqual([]);
});

test("every command that is declared long has a case in which it is long", () => {
  const covered = Object.values(FAMILIES).flatMap(({ cases }) =>
    cases.flatMap((text) => {
      const [name, ...args] = text.split(" ").map((word) => latin1Bytes(word));
      const spec = shardCommandOf(commandByName(name as Uint8Array) as CommandSpec, args);
      return mayBeLong(spec, args) ? spec.name : [];
    }),
  );
  // It stores small values and reads none.
  covered.push("sherd.mrestore");
  const long = commandsByOpcode.filter(
    ({ family, duration }) => family !== "internal" && (duration === "long" || typeof duration === "function"),
  );
  expect(long.length).toBeGreaterThan(90);
  expect(long.map(({ name }) => name).filter((name) => !covered.includes(name))).toEqual([]);
});
