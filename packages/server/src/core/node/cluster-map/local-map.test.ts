import { expect, test } from "vitest";
import { bootCounter, clusterId, directoryId, nodeId } from "../../base/index.ts";
import {
  announceNode,
  type ClusterMap,
  emptyMap,
  type NodeInfo,
  type UserInfo,
} from "../../replication/cluster/index.ts";
import { LocalMap } from "./local-map.ts";
import { MapChanges } from "./map-changes.ts";

const base = emptyMap(clusterId("ab".repeat(20)));
const user = (name: string): UserInfo => ({ name, rules: "on" });

function info(boot: number, letter = "a"): NodeInfo {
  return {
    id: nodeId(letter.repeat(40)),
    name: letter,
    addresses: { host: "h", peerPort: 1, respPort: 2, clusterPort: 3, grpcPort: 4, httpPort: 5 },
    bootCounter: bootCounter(boot),
    directory: directoryId("d".repeat(40)),
  };
}

/** The local map of a node that has started for the third time. */
const localMapOf = (map: ClusterMap): LocalMap =>
  new LocalMap(info(3), map, { send: () => {} }, { monotonicMs: () => 0 });

test("a map is current only if it records this start of the node, whatever its version", () => {
  const nodes = new Map([info(0), info(0, "b")].map((node) => [node.id, node]));
  const local = localMapOf({ ...base, nodes });
  expect(local.isCurrent).toBe(false);
  // These announce the previous start, and another node.
  local.update(announceNode(local.current, info(2), 5));
  local.update(announceNode(local.current, info(9, "b"), 6));
  expect(local.isCurrent).toBe(false);
  // The node has reported its start in a handshake, but the meta group has not recorded it.
  local.onHandshake(info(3));
  expect(local.isCurrent).toBe(false);
  local.update(announceNode(local.current, info(3), 7));
  expect(local.isCurrent).toBe(true);
  local.update({ ...local.current, version: 8 });
  expect(local.isCurrent).toBe(true);
  // A map that does not include the node cannot be current.
  expect(localMapOf({ ...base, version: 9 }).isCurrent).toBe(false);
});

test("replaying an older map keeps the newer users", () => {
  const users = { version: 7, list: [user("a")] };
  const local = localMapOf({ ...base, users });
  local.update({ ...base, version: 5 });
  expect(local.current).toMatchObject({ version: 5, users });
  const older = { version: 6, list: [] };
  local.update({ ...base, version: 6, users: older });
  expect(local.current.users).toBe(users);
  const newer = { version: 8, list: [] };
  local.update({ ...base, version: 9, users: newer });
  expect(local.current.users).toBe(newer);
  // The users from the settings apply until the map has users.
  const started = localMapOf({ ...base, users: { version: 0, list: [user("b")] } });
  started.update({ ...base, version: 1 });
  expect(started.current.users?.list).toEqual([user("b")]);
  started.update({ ...base, version: 2, users: { version: 2, list: [] } });
  expect(started.current.users?.list).toEqual([]);
});

test("only a few of the peers with a newer map are asked for it, and others if those do not answer", () => {
  let [asked, nowMs] = ["", 0];
  const local = new LocalMap(
    info(3),
    base,
    { send: (node) => void (asked += node.charAt(0)) },
    { monotonicMs: () => nowMs },
  );
  const hear = (letters: string, version: number): string => {
    asked = "";
    for (const letter of letters) local.fetchIfNewer(info(1, letter).id, version);
    return asked;
  };
  expect(hear("123456789", 5)).toBe("1234");
  nowMs += 500;
  expect(hear("987654321", 5)).toBe("9876");
  local.update({ ...base, version: 5 });
  expect(hear("1", 6)).toBe("1");
});

test("a node whose map is not current does not announce its start for each of a hundred links", () => {
  let announcements = 0;
  const changes = new MapChanges(info(3), {
    env: { monotonicMs: () => 0, random32: () => 0 },
    map: localMapOf(base),
    hints: { reachableLeader: () => info(1, "b").id, isUp: () => true },
    routing: { route: () => void (announcements += 1) },
    recovery: { isHalted: false, refusal: undefined },
  });
  for (let link = 0; link < 100; link += 1) changes.linkUp();
  expect(announcements).toBe(4);
  changes.retry();
  expect(announcements).toBe(5);
});
