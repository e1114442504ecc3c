import { RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { describeBytes, sentence } from "../../remote/types.ts";
import {
  type Ask,
  createIndex,
  describeIndexRefusal,
  dropIndex,
  type IndexArgs,
  isSameDefinition,
  listIndexes,
  textOf,
} from "../data/index.ts";
import type { StandbyTarget } from "./target.ts";
import { isPassingRefusal } from "./target-checks.ts";

/**
 * Gives a target the source's indexes. sherd runs no FT command in a transaction, so this follows the round's
 * transaction, while the checkpoint is `pending`.
 *
 * An index that the target refuses does not stop the follower, because it can be built from the keys later.
 */
export class TargetIndexes {
  readonly #target: StandbyTarget;
  readonly #notify: (line: string) => void;
  /** The definitions that this process has stored or found, by name. */
  readonly #stored: Map<string, IndexArgs> = new Map();
  readonly #warnings: Set<string> = new Set();
  readonly #ask: Ask = (command) => this.#target.store.call(Buffer.alloc(0), command);
  readonly #change: Ask = (command) => this.#target.changeIndex(command);

  constructor(target: StandbyTarget, notify: (line: string) => void) {
    this.#target = target;
    this.#notify = notify;
  }

  /** It can be repeated. Returns whether the target's indexes are now those of the source. */
  async update(wanted: readonly IndexArgs[]): Promise<boolean> {
    const { topology } = this.#target.store;
    // A Redis may have indexes of its operator's own.
    const ownsAll = topology.kind === "sherd";
    if (!ownsAll && wanted.length === 0 && this.#stored.size === 0) return true;
    const listed = await listIndexes(this.#ask);
    const refusals: [Uint8Array, RespError][] = [];
    if (listed instanceof RespError) return this.#report(wanted.map(([name]) => [name, listed]));
    const [existing, names] = [new Set(listed.map(textOf)), new Set(wanted.map(([name]) => textOf(name)))];
    for (const name of listed) {
      if (names.has(textOf(name)) || !(ownsAll || this.#stored.has(textOf(name)))) continue;
      const refusal = await dropIndex(this.#change, name);
      if (refusal === undefined) this.#stored.delete(textOf(name));
      else refusals.push([name, refusal]);
    }
    for (const name of this.#stored.keys()) if (!existing.has(name)) this.#stored.delete(name);
    for (const args of wanted) {
      const [name] = args;
      const stored = this.#stored.get(textOf(name));
      if (stored !== undefined && isSameDefinition(stored, args)) continue;
      const result = await createIndex(this.#ask, args, true, this.#change);
      if (result === "stored") this.#stored.set(textOf(name), args);
      else refusals.push([name, result === "differs" ? new RespError("ERR it shows another schema") : result]);
    }
    return this.#report(refusals);
  }

  #report(refusals: readonly (readonly [Uint8Array, RespError])[]): boolean {
    const before = new Set(this.#warnings);
    this.#warnings.clear();
    for (const [name, cause] of refusals) {
      const detail = `${this.#target.store.name} cannot follow the index ${describeBytes(name)}: ${sentence(describeIndexRefusal(cause))}`;
      const error = new SherdError("SHERD_OPERATION_FAILED", detail, { cause });
      if (isPassingRefusal(error)) throw error;
      this.#warnings.add(detail);
      if (!before.has(detail)) this.#notify(`warning: ${detail} The follower tries again when it is restarted.`);
    }
    return refusals.length === 0;
  }
}
