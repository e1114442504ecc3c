/**
 * Compares the members to which this node has no link with those that each of its connected peers lacks. Fewer are
 * better. With equally many, it is better to lack members that lack many links themselves, because they are less likely
 * to reach a quorum.
 */
export function isWorseConnected<Node>(own: readonly Node[], ofPeers: ReadonlyMap<Node, readonly Node[]>): boolean {
  const lists = [...ofPeers.values()];
  // A member that is not connected reports nothing, so its missing links are counted at their other ends.
  const lackedBy = new Map<Node, number>();
  for (const node of [own, ...lists].flat()) lackedBy.set(node, (lackedBy.get(node) ?? 0) + 1);
  const isolationOf = (missing: readonly Node[]): number =>
    missing.reduce((sum, node) => sum + (ofPeers.get(node)?.length ?? lackedBy.get(node) ?? 0), 0);
  return lists.some((missing) => (own.length - missing.length || isolationOf(missing) - isolationOf(own)) > 0);
}
