import { expect, test } from "vitest";
import type { Sabotage, SimHost } from "./node/index.ts";
import { replaceMethods } from "./node/index.ts";
import { Story } from "./testing/story.ts";

/** Of `core/replication/messages`. */
const RAFT_MESSAGE = 1;
/** By then a group in which nothing happens rests. */
const REST_MS = 8_000;

/** A cluster in which nothing has happened for a while. */
class QuietStory extends Story {
  readonly #sent: { count: number };

  constructor(seed: bigint, sabotage: Sabotage = {}) {
    const sent = { count: 0 };
    super(seed, {
      ...sabotage,
      links: (links) =>
        replaceMethods(links, {
          send(to, message, queuedBytesMax) {
            if (message[0] === RAFT_MESSAGE) sent.count += 1;
            links.send(to, message, queuedBytesMax);
          },
        }),
    });
    this.#sent = sent;
    this.pass(REST_MS);
  }

  /** Raft messages between nodes. */
  messagesIn(ms: number): number {
    const before = this.#sent.count;
    this.pass(ms);
    return this.#sent.count - before;
  }

  write(to: SimHost): void {
    const write = this.send(to, "set", "k");
    this.waitUntil("the write is answered", () => write.outcome !== "open");
    expect(write.outcome).toBe("done");
  }
}

test("an idle group sends nothing, serves at once, and becomes quiescent again", () => {
  const story = new QuietStory(1n);
  const leader = story.leader();
  expect(story.messagesIn(30_000)).toBe(0);
  const atMs = story.world.nowMs;
  story.write(leader);
  expect(story.world.nowMs - atMs).toBeLessThan(50);
  story.pass(REST_MS);
  expect(story.messagesIn(30_000)).toBe(0);
  expect(story.leader()).toBe(leader);
});

const losses: Readonly<Record<string, (story: Story, leader: SimHost) => void>> = {
  "is killed": (_story, leader) => leader.process?.crash("process"),
  "loses its power": (_story, leader) => leader.process?.crash("power"),
  hangs: (_story, leader) => leader.process?.pause(),
  "is cut off": (story, leader) => story.isolate(leader),
};

for (const [what, lose] of Object.entries(losses)) {
  test(`another replica leads when the leader of a group that rests ${what}`, () => {
    const story = new QuietStory(2n);
    const leader = story.leader();
    const atMs = story.world.nowMs;
    lose(story, leader);
    story.waitUntil("another leads", () => story.leaders().some((host) => host !== leader));
    expect(story.world.nowMs - atMs).toBeLessThan(4_000);
    story.write(story.leaders().find((host) => host !== leader) as SimHost);
  });
}

test("a restarted or partitioned follower catches up without disturbing the leader", () => {
  const story = new QuietStory(3n);
  const leader = story.leader();
  const [first, second] = story.others(leader) as [SimHost, SimHost];
  const term = leader.node?.replicaOf(story.group)?.term;
  first.process?.crash("process");
  story.isolate(second);
  first.start();
  story.waitUntil("it serves", () => first.node !== undefined);
  story.write(leader);
  story.cluster.network.heal();
  const applied = (host: SimHost): number | undefined => host.node?.replicaOf(story.group)?.applied;
  story.waitUntil("all have it", () => [first, second].every((host) => applied(host) === applied(leader)));
  story.pass(REST_MS);
  expect(story.messagesIn(10_000)).toBe(0);
  expect(leader.node?.replicaOf(story.group)).toMatchObject({ leads: true, term });
});

test("detects replicas that stay quiescent when their leader is unreachable", () => {
  const story = new QuietStory(2n, { raft: (core) => replaceMethods(core, { tick: (group) => core.tick(group, 40) }) });
  story.leader().process?.pause();
  expect(() => story.waitUntil("another leads", () => story.leaders().length > 1)).toThrow("not within ten seconds");
});
