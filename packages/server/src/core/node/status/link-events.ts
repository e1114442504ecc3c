import type { NodeId } from "../../base/index.ts";
import { type LinkHealth, type PeerLinks, recordEvent } from "../../env/index.ts";
import { GROUP_EVENT_INTERVAL_MS, type GroupEventsDependencies } from "./group-events.ts";
import { listed } from "./names.ts";

const CHECK_INTERVAL_MS = 1_000;

const TEXTS = {
  "link-down": "lost the connection to",
  "link-relayed": "needs a relay to reach",
  "link-unstable": "keeps losing the connection to",
  "link-restored": "has a direct connection again to",
} as const;
type Kind = keyof typeof TEXTS;

interface LinkEventsDependencies extends GroupEventsDependencies {
  readonly links: Pick<PeerLinks, "healthOf">;
}

/** An unstable link causes one event, however often it changes its state. */
function kindOf({ state, isUnstable }: LinkHealth): Kind {
  if (isUnstable) return "link-unstable";
  return state === "direct" ? "link-restored" : `link-${state}`;
}

/** Records the changes of this node's links. The links to which the same has happened share one event. */
export class LinkEvents {
  readonly #name: string;
  readonly #deps: LinkEventsDependencies;
  /** The links that have been up, as of the last check. */
  #known = new Map<NodeId, LinkHealth>();
  #nextCheckMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, deps: LinkEventsDependencies) {
    this.#name = name;
    this.#deps = deps;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckMs) return;
    const changes = this.#takeChanges();
    this.#nextCheckMs = nowMs + (changes.size === 0 ? CHECK_INTERVAL_MS : GROUP_EVENT_INTERVAL_MS);
    for (const [kind, peers] of changes)
      recordEvent(this.#deps.env, { kind, text: `${this.#name} ${TEXTS[kind]} ${listed(peers)}` }, { peers });
  }

  #takeChanges(): Map<Kind, string[]> {
    const { nodes } = this.#deps.map.current;
    const changes = new Map<Kind, string[]>();
    const known = this.#known;
    this.#known = new Map();
    for (const { id, name } of nodes.values()) {
      const [before, now] = [known.get(id), this.#deps.links.healthOf(id)];
      if (now === undefined || (before === undefined && now.state === "down")) continue;
      this.#known.set(id, now);
      if (!hasChanged(before, now)) continue;
      const relay = now.relay === undefined ? "" : ` (through ${nodes.get(now.relay)?.name ?? now.relay})`;
      changes.set(kindOf(now), [...(changes.get(kindOf(now)) ?? []), name + relay]);
    }
    return changes;
  }
}

/** A link can also break and return between two checks. */
function hasChanged(before: LinkHealth | undefined, now: LinkHealth): boolean {
  if (before === undefined) return kindOf(now) !== "link-restored";
  if (kindOf(before) !== kindOf(now)) return true;
  return !now.isUnstable && (before.breaks !== now.breaks || before.relay !== now.relay);
}
