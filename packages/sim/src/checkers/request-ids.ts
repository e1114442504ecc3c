import { Violation } from "../world/index.ts";

/**
 * Checks that no two processes of a node use the same request id or ReadIndex context. Peers may still reply to the
 * requests of an earlier process.
 */
export class RequestIds {
  readonly #name: string;
  /** The boot counter of the process that used each id, by kind and id. */
  readonly #givenBy: Map<string, number> = new Map();

  constructor(name: string) {
    this.#name = name;
  }

  given(kind: string, number: bigint | number, boot: number): void {
    const what = `${kind} ${number}`;
    const before = this.#givenBy.get(what);
    if (before === undefined) this.#givenBy.set(what, boot);
    else if (before !== boot) {
      throw new Violation(
        "request ids are unique across restarts",
        `${this.#name}: ${what} was used by boot ${before} and by boot ${boot}`,
      );
    }
  }
}
