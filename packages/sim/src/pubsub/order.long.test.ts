/** The order of a PUBLISH and the message of a later script, and the evidence that the subscribers' check asks for. */
import { expect, test } from "vitest";
import { Referee } from "../referee/index.ts";
import { intercept, start } from "../testing/pubsub-scenario.ts";
import { CHANNEL, type Message } from "./ledger.ts";
import { Subscriber } from "./subscriber.ts";

/** The publisher's node reaches the subscriber's late, while the shard's leader reaches it at once. */
function overtake(cause: "a partition" | "no fault"): Subscriber {
  const { scenario, cluster, second, third, open } = start();
  const { world } = scenario;
  third.referee = new Referee(cluster);
  const messages = new Map<string, Message>();
  const subscriber = new Subscriber(world, third, { messages }, "plain");
  subscriber.start();
  scenario.runFor(6_000);

  const held: (() => void)[] = [];
  if (cause === "a partition") cluster.network.block(second.info.id, third.info.id);
  else intercept(third, second, (deliver) => held.push(deliver));
  const sent = { sentMs: world.nowMs, after: undefined, copiesMax: 1, isAcknowledged: true };
  const first = { ...sent, text: "first" };
  messages.set("first", first);
  messages.set("second", { ...sent, text: "second", afterOtherSource: first, publishingHost: second });
  const client = open(second);
  client.ask(`PUBLISH ${CHANNEL} first`);
  client.ask(["EVAL", `redis.call('del', KEYS[1]) redis.call('publish', '${CHANNEL}', 'second') return 1`, "1", "k"]);
  scenario.runFor(100);
  expect(subscriber.missing.map(({ text }) => text)).toEqual(["first"]);
  cluster.network.heal();
  for (const deliver of held) deliver();
  scenario.runFor(1_500);
  return subscriber;
}

test("a script's message may overtake a PUBLISH that a partition has delayed, and both arrive", () => {
  expect(overtake("a partition").missing).toEqual([]);
});

test("without a fault, that is a violation", () => {
  expect(() => overtake("no fault")).toThrow(/lacks first until after second/);
});
