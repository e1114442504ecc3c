import type { ClusterMap, StoredParameter } from "../../../replication/cluster/index.ts";
import type { Settings } from "./settings.ts";

interface Startup {
  readonly parameters?: readonly (readonly [name: string, value: string])[] | undefined;
  /** For each of `parameters`, the version of the node's map when it first started with that value. The default is 0. */
  readonly parameterVersions?: ReadonlyMap<string, number> | undefined;
}

interface Node {
  readonly map: ClusterMap;
  warnRateLimited(key: string, text: string, fields: Readonly<Record<string, string>>): void;
}

/**
 * Applies the parameters in the cluster map to this node. If the node also has a startup setting for one, the later
 * change wins, and the log names the value that has lost.
 */
export class ClusterParameters {
  readonly #node: Node;
  readonly #settings: Settings;
  readonly #startup: Startup;
  readonly #onApplied: () => void;
  /** Each version is applied once, so a later CONFIG SET for only this node stays in effect. */
  readonly #seenVersions: Map<string, number> = new Map();

  constructor(node: Node, settings: Settings, startup: Startup, onApplied: () => void) {
    this.#node = node;
    this.#settings = settings;
    this.#startup = startup;
    this.#onApplied = onApplied;
  }

  /** Call this at the start, and when the map may have changed. */
  update(): void {
    for (const [name, stored] of Object.entries(this.#node.map.parameters ?? {})) {
      if (stored.version === this.#seenVersions.get(name)) continue;
      this.#seenVersions.set(name, stored.version);
      const warning = this.#apply(name, stored);
      if (warning !== undefined) this.#node.warnRateLimited(`parameter ${name}`, warning, { parameter: name });
    }
  }

  /** Returns a warning if the stored value or a startup setting does not take effect. */
  #apply(name: string, { value, version }: StoredParameter): string | undefined {
    const { parameters, parameterVersions } = this.#startup;
    const own = parameters?.find(([given]) => given === name)?.[1];
    const stored = `the cluster's \`CONFIG SET ${name} ${value}\``;
    if (own !== undefined && version <= (parameterVersions?.get(name) ?? 0)) {
      if (own === value) return undefined;
      return `this node's startup setting of ${own} is newer than ${stored}, and replaces it here. To give all nodes one value, run CONFIG SET again`;
    }
    const actual = this.#settings.applyStored(name, value);
    this.#onApplied();
    if (actual === undefined) return `${stored} has no effect on this node, whose release does not accept it`;
    if (actual !== value) return `the limit on open files lowers ${stored} to ${actual} on this node`;
    if (own === undefined || own === value) return undefined;
    return `${stored} replaces this node's startup setting of ${own}. Remove that setting, or give it a new value, which then takes effect at the next start`;
  }
}
