import type { Random } from "../world/index.ts";

/**
 * - `packets`: all packets from the first node to the second are dropped, so neither can dial the other.
 * - `dials`: a firewall drops the connections that the first node dials to the second.
 */
export interface BrokenPath {
  readonly kind: "packets" | "dials";
  readonly from: number;
  readonly to: number;
}

/** Each of the six directions among three nodes works or is broken. */
export const PATTERNS_OF_THREE = 64;

const indexesOf = (nodes: number): number[] => Array.from({ length: nodes }, (_, at) => at);

/** For three nodes, the bits of `number` select the broken directions. A larger cluster gets a drawn pattern. */
export function patternOf(nodes: number, number: number, random: Random): BrokenPath[] {
  const all = indexesOf(nodes).flatMap((from) => indexesOf(nodes).flatMap((to) => (from === to ? [] : { from, to })));
  if (nodes === 3) {
    const kind = (number & PATTERNS_OF_THREE) === 0 ? "dials" : "packets";
    return all.filter((_, bit) => ((number >> bit) & 1) === 1).map((path) => ({ kind, ...path }));
  }
  const share = random.between(0.1, 0.45);
  return all
    .filter(() => random.chance(share))
    .map((path) => ({ kind: random.pick(["dials", "packets"] as const), ...path }));
}

export const SPARSE_NODES = 5;

/** Draws one of the rare patterns in which every node has a link and a quorum is connected, but no node reaches all. */
export function sparsePattern(random: Random): BrokenPath[] {
  const nodes = indexesOf(SPARSE_NODES);
  for (;;) {
    const pattern = patternOf(SPARSE_NODES, 0, random);
    const areLinked = reachability(SPARSE_NODES, pattern);
    const peers = nodes.map((one) => nodes.filter((other) => other !== one && areLinked(one, other)));
    const hasQuorum = peers.some((own) => own.some((one) => own.some((other) => one < other && areLinked(one, other))));
    if (hasQuorum && peers.every(({ length }) => length > 0 && length < SPARSE_NODES - 1)) return pattern;
  }
}

/** Says which nodes must have a link under a pattern. */
export function reachability(nodes: number, pattern: readonly BrokenPath[]): (one: number, other: number) => boolean {
  const dials = (dialer: number, target: number): boolean =>
    !pattern.some(
      ({ kind, from, to }) =>
        (from === dialer && to === target) || (kind === "packets" && from === target && to === dialer),
    );
  const reaches = (from: number, to: number): boolean =>
    indexesOf(nodes).some((relay) => dials(from, relay) && dials(relay, to));
  return (one, other) => reaches(one, other) && reaches(other, one);
}
