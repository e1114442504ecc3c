/** Random commands get the same replies through the proxy as directly, although replies are lost. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { scaled } from "../../../server/src/core/base/testing/scale.ts";
import * as plain from "../../../server/src/core/execution/commands/testing/random-commands.ts";
import { bloomFilters } from "../../../server/src/core/execution/commands/testing/random-filters.ts";
import { json } from "../../../server/src/core/execution/commands/testing/random-json.ts";
import { groupsOfConsumers, streams } from "../../../server/src/core/execution/commands/testing/random-streams.ts";
import { geo, hyperloglogs, sorting } from "../../../server/src/core/execution/commands/testing/random-types.ts";
import * as values from "../../../server/src/core/execution/commands/testing/random-values.ts";
import { LaneScenario, sharedSite } from "../testing/lane-scenario.ts";
import type { TestClient } from "../testing/proxy-scenario.ts";

/**
 * The commands of the comparisons with Redis go to a node one by one, and through the proxy as one pipeline whose
 * replies are sometimes lost. The replies must be the same bytes.
 */
const { sequenceOf, words } = plain;
const call = (name: string, ...args: (string | fc.Arbitrary<string>)[]) =>
  plain.call(name, ...args.map((arg) => (typeof arg === "string" ? fc.constant(arg) : arg)));
const key = fc.constantFrom(...plain.KEYS);
const control = [
  { weight: 4, arbitrary: call("multi") },
  { weight: 4, arbitrary: call("exec") },
  call("discard"),
  call("select", words("0 1")),
  call("ping"),
  call("publish", "channel", "message"),
  call("dbsize"),
  call("flushdb"),
  call("swapdb", "0", "1"),
  call("eval", "return redis.call('incr', KEYS[1])", "1", key),
  call("eval", "return {1, 2}", words("0 x 3")),
  call("eval_ro", "return redis.call('get', KEYS[1])", "1", key),
  call("blpop", key, key, words("0.001 -1")),
  call("rpush", key, "element"),
  call("incr", key),
  call("get", key),
];
/** These abort a transaction, and a sequence with an aborted transaction loses no reply. */
const refused = [call("exec", "x"), call("get")];
const FAMILIES = {
  strings: sequenceOf(fc.oneof(plain.strings, plain.counters, plain.keys, plain.bitmaps, plain.bitfields)),
  collections: sequenceOf(fc.oneof(values.lists, values.sets, values.sortedSets, values.hashes, values.others)),
  "other types": sequenceOf(fc.oneof(json, bloomFilters, geo, hyperloglogs, sorting)),
  streams: fc.oneof(streams, groupsOfConsumers),
  "transactions and scripts": fc.oneof(
    { weight: 2, arbitrary: sequenceOf(fc.oneof(...control)) },
    sequenceOf(fc.oneof(...control, ...refused)),
  ),
};

/** These replies depend on the time or on random numbers. */
const VARIES = /ttl$|expiretime$|rand|^spop$|^xinfo$|^xpending$|^object$|^memory$/;
const END = "$3\r\nend\r\n";

const ordered = sharedSite(3);
/** Without their hash tag, the keys are in several shards. */
const [NO_TAG, TAG] = ["", "{k}"];

describe.each([
  ["one shard", sharedSite(1), undefined, "2", [NO_TAG]],
  // An ordered round uses a lane only if all its keys are in one shard.
  ["ordered shards", ordered, undefined, "3", [NO_TAG, TAG]],
  ["unordered shards", sharedSite(3, { orderedPipelines: false }), undefined, "2", [NO_TAG]],
  ["a proxy that orders by slot", ordered, "slot", "3", [NO_TAG]],
] as const)("%s", (_name, siteOf, orderedPipelines, protocol, tags) => {
  test.each(Object.entries(FAMILIES))("%s", (_family, sequences) => {
    const run = new LaneScenario(siteOf(), { orderedPipelines });
    const { site } = run;
    run.routed(`HELLO ${protocol}`);
    const { laneCommands } = run.proxy.counts;
    const repliesOf = (client: TestClient, send: () => void): string => {
      client.ask(`HELLO ${protocol}`, "FLUSHALL");
      client.received = "";
      send();
      client.send("RESET", "ECHO end");
      site.waitUntil("the end", () => client.received.endsWith(END), { msMax: 60_000 });
      client.events!.onClose();
      return client.received;
    };
    const compare = (generated: readonly plain.Command[], lossEvery: number, chunk: number, tag: string): void => {
      const commands = generated
        .filter(([name]) => !VARIES.test(name!))
        .map((command) => command.map((arg) => arg.replace(TAG, tag)));
      const [direct, proxied] = [site.direct(), run.connect()];
      const expected = repliesOf(direct, () => {
        for (const command of commands) direct.ask(command);
      });
      // A refusal cannot show that no earlier attempt has run, so it would become INDETERMINATE.
      const mayLose = !expected.includes("-EXECABORT");
      let writes = 0;
      const actual = repliesOf(proxied, () => {
        site.onWrite = (wire, text) => {
          if (!mayLose || !text.includes("SHERD.ONCE") || (writes += 1) % lossEvery !== 0) return;
          wire.isDeaf = true;
          site.world.after(20, () => wire.break());
        };
        // Most pipelines fit into one round, unless they arrive in several chunks.
        for (let at = 0; at < commands.length; at += chunk) {
          proxied.send(...commands.slice(at, at + chunk));
          run.runFor(5);
        }
      });
      site.onWrite = undefined;
      expect(actual.split("\r\n")).toEqual(expected.split("\r\n"));
    };
    const [losses, chunks] = [fc.constantFrom(2, 3, Number.POSITIVE_INFINITY), fc.constantFrom(2, 7, 1_000)];
    for (const tag of tags) {
      const property = fc.property(sequences, losses, chunks, fc.constant(tag), compare);
      fc.assert(property, { numRuns: scaled(10), endOnFailure: true });
    }
    expect(run.proxy.counts.repeats).toBeGreaterThan(0);
    expect(run.proxy.counts.laneCommands).toBeGreaterThan(laneCommands);
  });
});
