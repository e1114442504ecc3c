import { expect, test } from "vitest";
import { isWorseConnected } from "./connectivity.ts";

const NODES = [0, 1, 2, 3, 4];
const PAIRS = NODES.flatMap((one) => NODES.slice(one + 1).map((other) => [one, other] as const));

test("with any links among five replicas, the leaders settle where every connected quorum reaches them", () => {
  const failures: string[] = [];
  for (let graph = 0; graph < 2 ** PAIRS.length; graph += 1) {
    const links = PAIRS.filter((_, bit) => ((graph >> bit) & 1) === 1);
    const reaches = (one: number, other: number) =>
      one === other || links.some((link) => link.includes(one) && link.includes(other));
    const peersOf = (node: number) => NODES.filter((other) => other !== node && reaches(node, other));
    const missingOf = (node: number) => NODES.filter((other) => !reaches(node, other));
    const givesWay = (node: number) =>
      isWorseConnected(missingOf(node), new Map(peersOf(node).map((peer) => [peer, missingOf(peer)])));
    const hasSuccessor = (node: number) =>
      peersOf(node).some((peer) => !givesWay(peer) || peersOf(peer).length > peersOf(node).length);
    const served = NODES.filter((node) => links.some((link) => link.every((end) => peersOf(node).includes(end))));
    const leaders = NODES.filter((node) => peersOf(node).length >= 2 && (!givesWay(node) || !hasSuccessor(node)));
    // The coordinator is one of the leaders, and must reach the others.
    const works = leaders.every((leader) => [...served, ...leaders].every((node) => reaches(leader, node)));
    if (served.length > 0 && !works) failures.push(links.join(" "));
  }
  expect(failures).toEqual([]);
});
