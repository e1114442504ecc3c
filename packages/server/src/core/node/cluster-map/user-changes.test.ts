import { expect, test } from "vitest";
import { clusterId, REQUEST_MS_MAX } from "../../base/index.ts";
import { err, type Reply } from "../../execution/commands/index.ts";
import {
  admitEffect,
  anyMayTakeEffect,
  DONE,
  type Ending,
  LOST,
  pairsOf,
  REFUSALS,
  refused,
  UNKNOWN,
} from "../../execution/commands/testing/attempts.ts";
import {
  type ClusterMap,
  decodeUsersChange,
  emptyMap,
  type UserInfo,
  type UsersChange,
} from "../../replication/cluster/index.ts";
import { type ChangeUsers, USER_CHANGES_WAITING_MAX, UserChanges } from "./user-changes.ts";

/** A fake node. The test replies to its proposals and updates its map. */
class World {
  nowMs = 0;
  current: ClusterMap = emptyMap(clusterId("ab".repeat(20)));
  readonly wanted: number[] = [];
  readonly proposed: { change: UsersChange; complete: (reply: Reply) => void; retried: () => void }[] = [];
  readonly changes: UserChanges = new UserChanges({ monotonicMs: () => this.nowMs }, this, {
    propose: (argument, on) => {
      const change = decodeUsersChange(argument);
      if (change === undefined) throw new Error("it cannot be read");
      this.proposed.push({ change, ...on });
    },
    wantMap: (version) => void this.wanted.push(version),
  });

  change(change: ChangeUsers): Reply[] {
    const replies: Reply[] = [];
    this.changes.change(change, (reply) => void replies.push(reply));
    return replies;
  }

  see(version: number, list: readonly UserInfo[]): void {
    this.current = { ...this.current, version, users: { version, list } };
    this.changes.onMap();
  }

  wait(ms: number): void {
    this.nowMs += ms;
    this.changes.tick();
  }
}

const user = (name: string): UserInfo => ({ name, rules: "on" });
const add =
  (name: string): ChangeUsers =>
  (users) => [...users, user(name)];
const OK = [{ type: "simple", text: "OK" }];

test("the reply comes when the change is applied and the local map has it", () => {
  const world = new World();
  const replies = world.change(add("a"));
  expect(world.proposed[0]?.change).toEqual({ expected: 0, list: [user("a")] });
  world.proposed[0]?.complete({ type: "integer", value: 5 });
  expect([replies, world.wanted]).toEqual([[], [5]]);
  world.see(5, [user("a")]);
  expect(replies).toEqual(OK);
});

test("after a conflict the change is computed again from the newer users", () => {
  const world = new World();
  const replies = world.change(add("a"));
  world.proposed[0]?.complete({ type: "error", kind: "CONFLICT", text: "4" });
  expect(world.proposed).toHaveLength(1);
  world.see(4, [user("b")]);
  expect(world.proposed[1]?.change).toEqual({ expected: 4, list: [user("b"), user("a")] });
  world.proposed[1]?.complete({ type: "integer", value: 6 });
  world.see(6, [user("b"), user("a")]);
  expect(replies).toEqual(OK);
});

test("a node's changes run one at a time", () => {
  const world = new World();
  const first = world.change(add("a"));
  const second = world.change(add("b"));
  expect(world.proposed).toHaveLength(1);
  world.see(1, [user("a")]);
  world.proposed[0]?.complete({ type: "integer", value: 1 });
  expect([first, second]).toEqual([OK, []]);
  expect(world.proposed[1]?.change).toEqual({ expected: 1, list: [user("a"), user("b")] });
});

test("a rejected change is not proposed, and the next one runs", () => {
  const world = new World();
  const no = err("no");
  expect(world.change(() => no)).toEqual([no]);
  expect(world.change(() => [{ name: "a", rules: "x".repeat(100_000) }])[0]).toMatchObject({
    type: "error",
    kind: "ERR",
  });
  expect(world.proposed).toHaveLength(0);
  world.change(add("a"));
  expect(world.proposed).toHaveLength(1);
});

test("a timeout is indeterminate, and a late reply is not attributed to the next change", () => {
  const world = new World();
  const first = world.change(add("a"));
  world.wait(REQUEST_MS_MAX / 2);
  const second = world.change(add("b"));
  world.wait(REQUEST_MS_MAX / 2);
  expect(first).toMatchObject([{ type: "error", kind: "INDETERMINATE" }]);
  expect(world.proposed).toHaveLength(2);
  world.proposed[0]?.complete({ type: "integer", value: 1 });
  world.see(1, [user("a")]);
  expect(second).toEqual([]);
});

test("an error is definite only if the change was sent once", () => {
  const world = new World();
  const down: Reply = { type: "error", kind: "CLUSTERDOWN", text: "The shard has no leader" };
  const once = world.change(add("a"));
  world.proposed[0]?.complete(down);
  expect(once).toEqual([down]);
  const twice = world.change(add("a"));
  world.proposed[1]?.retried();
  world.proposed[1]?.complete(down);
  expect(twice).toMatchObject([{ kind: "INDETERMINATE" }]);
});

test("a change that was sent twice is neither proposed again nor reported as not applied", () => {
  const conflictAfterTwo = (change: ChangeUsers): { world: World; replies: Reply[] } => {
    const world = new World();
    const replies = world.change(change);
    world.proposed[0]?.retried();
    world.proposed[0]?.complete({ type: "error", kind: "CONFLICT", text: "4" });
    world.see(4, [user("a")]);
    return { world, replies };
  };
  const onlyOnce: ChangeUsers = (users) => (users.length > 0 ? err("it is there") : [user("a")]);
  expect(conflictAfterTwo(onlyOnce).replies).toMatchObject([{ kind: "INDETERMINATE" }]);
  const { world, replies } = conflictAfterTwo(add("b"));
  expect(world.proposed).toHaveLength(1);
  expect(replies).toMatchObject([{ kind: "INDETERMINATE" }]);
  expect(conflictAfterTwo(() => [user("a")]).replies).toEqual(OK);
});

test("on a timeout, a committed change succeeds and one that was never applied fails", () => {
  const world = new World();
  const done = world.change(add("a"));
  world.proposed[0]?.complete({ type: "integer", value: 5 });
  world.wait(REQUEST_MS_MAX);
  expect(done).toEqual(OK);
  const conflict = world.change(add("a"));
  world.proposed[1]?.complete({ type: "error", kind: "CONFLICT", text: "9" });
  world.wait(REQUEST_MS_MAX);
  expect(conflict).toMatchObject([{ kind: "CLUSTERDOWN" }]);
});

test("the number of pending changes is limited", () => {
  const world = new World();
  for (let n = 0; n < USER_CHANGES_WAITING_MAX; n += 1) expect(world.change(add(`u${n}`))).toEqual([]);
  expect(world.change(add("more"))).toMatchObject([{ type: "error", kind: "ERR" }]);
});

const CONFLICT = refused("CONFLICT", "1");
/** The proposal was sent twice, and conflicts with its own first copy. */
const OWN_CONFLICT: Ending = { ...CONFLICT, name: "own conflict", mayTakeEffect: true };

test.each(pairsOf([DONE, UNKNOWN, LOST, CONFLICT, OWN_CONFLICT, ...REFUSALS]))(
  "a change that is impossible after two attempts: %s",
  (_, ...endings) => {
    const world = new World();
    world.see(1, []);
    const replies = world.change(() => (world.proposed.length < 2 ? [user("a")] : err("impossible")));
    for (const [at, ending] of endings.entries()) {
      if (ending === OWN_CONFLICT) world.proposed[at]?.retried();
      if (typeof ending.reply !== "string") world.proposed[at]?.complete(ending.reply);
    }
    world.wait(REQUEST_MS_MAX);
    expect(admitEffect(replies)).toEqual([anyMayTakeEffect(endings.slice(0, world.proposed.length))]);
  },
);
