/** One edge of a cycle. It leads to the `from` of the next one. */
export interface CycleEdge<Item> {
  readonly from: Item;
  readonly reason: string;
}

interface Vertex<Item> {
  /** Undefined for a vertex that stands for a point in time. */
  readonly item: Item | undefined;
  readonly edges: Map<Vertex<Item>, string>;
}

const IN_REAL_TIME = "ended before the start of";

/** A directed graph whose edges say that one transaction must take effect before another. */
export class DependencyGraph<Item extends { readonly began: number }> {
  readonly #vertices: Map<Item, Vertex<Item>>;

  constructor(items: readonly Item[]) {
    this.#vertices = new Map(items.map((item) => [item, { item, edges: new Map() }]));
  }

  add(from: Item, to: Item, reason: string): void {
    this.#vertexOf(from).edges.set(this.#vertexOf(to), reason);
  }

  #vertexOf(item: Item): Vertex<Item> {
    return this.#vertices.get(item) as Vertex<Item>;
  }

  /**
   * Orders each item after all that ended before it began. A chain of points in time keeps the number of edges linear.
   */
  addRealTimeOrder(endOf: (item: Item) => number | undefined): void {
    const events = [...this.#vertices].flatMap(([item, vertex]) => {
      const [start, ended] = [{ moment: item.began, vertex, isEnd: false }, endOf(item)];
      return ended === undefined ? [start] : [start, { moment: ended, vertex, isEnd: true }];
    });
    events.sort((left, right) => left.moment - right.moment || Number(left.isEnd) - Number(right.isEnd));
    let now: Vertex<Item> | undefined;
    for (const { vertex, isEnd } of events) {
      const next: Vertex<Item> = isEnd ? { item: undefined, edges: new Map() } : vertex;
      now?.edges.set(next, IN_REAL_TIME);
      if (!isEnd) continue;
      vertex.edges.set(next, IN_REAL_TIME);
      now = next;
    }
  }

  /** Returns a cycle with few items, or undefined if there is none. */
  findCycle(): CycleEdge<Item>[] | undefined {
    const some = this.#anyCycle()?.filter(({ item }) => item !== undefined);
    // A depth-first search finds long cycles, and the last vertices on its path are those near the anomaly.
    const cycles = some?.slice(-SEARCHED_STARTS_MAX).map(shortestCycleThrough);
    return cycles?.reduce((best, cycle) => (cycle.length < best.length ? cycle : best));
  }

  /** An iterative depth-first search, because a path may be as long as the history. */
  #anyCycle(): Vertex<Item>[] | undefined {
    const isOnPath = new Map<Vertex<Item>, boolean>();
    const path: { readonly vertex: Vertex<Item> | undefined; readonly next: Iterator<Vertex<Item>, undefined> }[] = [
      { vertex: undefined, next: this.#vertices.values() },
    ];
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const vertex = top.next.next().value;
      if (vertex === undefined) {
        if (top.vertex !== undefined) isOnPath.set(top.vertex, false);
        path.pop();
      } else if (!isOnPath.has(vertex)) {
        isOnPath.set(vertex, true);
        path.push({ vertex, next: vertex.edges.keys() });
      } else if (isOnPath.get(vertex) === true) {
        return path.slice(path.findIndex((step) => step.vertex === vertex)).flatMap((step) => step.vertex ?? []);
      }
    }
    return undefined;
  }
}

const SEARCHED_STARTS_MAX = 20;

/** A breadth-first search. `start` must lie on a cycle. */
function shortestCycleThrough<Item>(start: Vertex<Item>): CycleEdge<Item>[] {
  const previous = new Map<Vertex<Item>, Vertex<Item>>();
  const queue = [start];
  for (const vertex of queue) {
    if (previous.has(start)) break;
    for (const next of vertex.edges.keys()) {
      if (previous.has(next)) continue;
      previous.set(next, vertex);
      queue.push(next);
    }
  }
  const cycle: CycleEdge<Item>[] = [];
  let to = start;
  do {
    const from = previous.get(to) as Vertex<Item>;
    if (from.item !== undefined) cycle.unshift({ from: from.item, reason: from.edges.get(to) as string });
    to = from;
  } while (to !== start);
  return cycle;
}
