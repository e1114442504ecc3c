import type { ErrorCode, NodeId } from "../base/index.ts";
import { type DirectoryLevels, emptiedMax, type NodeInfo } from "../cluster/index.ts";
import type { Admission } from "./admission.ts";
import type { Book } from "./book.ts";
import type { Hello } from "./codec.ts";
import { greetLevels, toldLevels, tooOld } from "./levels.ts";
import type { PeerStream } from "./stream.ts";

interface Verdict {
  readonly code: ErrorCode;
  readonly detail: string;
}

/**
 * The result of validating a hello. `hear`: the sender may receive this node's hello, but nothing else is exchanged.
 * `end`: this node no longer belongs to the cluster and must shut down.
 */
export type Judgement =
  | { readonly kind: "let in" }
  | { readonly kind: "hear"; readonly why: string }
  | (Verdict & { readonly kind: "refuse" | "end" });

const OTHER_LIFE = "the cluster was bootstrapped again, and either that node or this one has data from before";
const TOO_NEW = "it requires a newer version of sherd on this node";

/**
 * Validates a hello by its cluster id and by the data directory ids that each side knows.
 *
 * Bootstrapping again from the same cluster file creates a cluster with the same cluster id and node ids, but new
 * directory ids. A host that was left out returns with its old directory, and its directory ids conflict with those of
 * all other nodes. If one side has not passed the bootstrap barrier, that side yields, because it has neither voted nor
 * acknowledged anything. If both sides have passed it, more than a minority of directories was wiped, and the cluster
 * has two incarnations. Two nodes cannot tell which incarnation is current, so a node shuts down once it has seen a
 * majority of the nodes in the other incarnation.
 */
export class Judge {
  readonly #admission: Admission;
  readonly #book: Book;
  readonly #levels: DirectoryLevels;
  readonly #hasBegun: () => boolean;
  /** Names of the nodes that were seen in the other incarnation. */
  readonly #apart: Map<NodeId, string> = new Map();

  /**
   * `hasBegun` returns true once this node has passed the bootstrap barrier: enough peers know its directory id for its
   * replicas to vote.
   */
  constructor(admission: Admission, book: Book, levels: DirectoryLevels, hasBegun: () => boolean) {
    this.#admission = admission;
    this.#book = book;
    this.#levels = levels;
    this.#hasBegun = hasBegun;
  }

  get toldLevels(): Hello["levels"] {
    return toldLevels(this.#levels, this.#hasBegun());
  }

  /** `members` is the number of nodes in the cluster. */
  judge(stream: PeerStream, hello: Hello, isMember: boolean, members: number): Judgement {
    const { sender, gossip } = hello;
    const stranger = this.#admission.judge(hello, isMember);
    if (stranger !== undefined) return { kind: "refuse", ...stranger };
    const { changed } = this.#admission;
    const life = this.#lifeOf(hello, isMember, members);
    if (life === "later" && !changed) return { kind: "end", ...this.#outlived() };
    const contradicted = life === "same" || changed ? this.#book.judge(hello) : undefined;
    if (contradicted !== undefined) return { kind: "refuse", ...contradicted };
    if (life !== "same")
      return changed ? { kind: "refuse", ...staysBehind(sender) } : { kind: "hear", why: OTHER_LIFE };
    // Check before recording the sender: this directory may be used again later, and the sender's may have been wiped
    // by then.
    const emptied = this.#book.judgeSelf(gossip);
    if (emptied !== undefined) return { kind: "end", ...emptied };
    if (greetLevels(this.#levels, hello) === "refuses us" && stream.target === undefined) {
      return { kind: "hear", why: TOO_NEW };
    }
    const objection = this.objection(stream, sender);
    return objection === undefined ? { kind: "let in" } : { kind: "refuse", ...objection };
  }

  /**
   * Returns the reason to refuse the peer because it was removed or is too old, if any. Also called for connected
   * peers.
   */
  objection(stream: PeerStream, node: NodeInfo): Verdict | undefined {
    return this.#admission.judgeFormer(node) ?? tooOld(this.#levels, stream, node.name);
  }

  #lifeOf(hello: Hello, isMember: boolean, members: number): "same" | "other" | "later" {
    const { sender } = hello;
    const { ofSender, ofSelf, count } = this.#book.contradictions(hello);
    this.#apart.delete(sender.id);
    if (count === 0) return "same";
    const many = count > emptiedMax(members);
    const begun = this.#hasBegun();
    if (begun && hello.levels?.begun === true) {
      if (!many) return "same";
      // Only members count. Any other sender belongs to a cluster whose membership has changed, and refuses this node
      // itself.
      if (isMember) this.#apart.set(sender.id, sender.name);
      return this.#apart.size > members / 2 ? "later" : "other";
    }
    if (begun) return !ofSender && (ofSelf || many) ? "other" : "same";
    if (hello.levels?.begun !== true) return "same";
    if (ofSender) {
      this.#apart.set(sender.id, sender.name);
      return "later";
    }
    return !ofSelf && many ? "other" : "same";
  }

  #outlived(): Verdict {
    const names = [...this.#apart.values()].join(", ");
    const detail = `These nodes were bootstrapped with other data directories than this node knows: ${names}.`;
    return { code: "SHERD_DATA_OUTLIVED", detail };
  }
}

/** The incarnation whose membership has changed is the current one, and the sender does not know of that change. */
const staysBehind = ({ name }: NodeInfo): Verdict => ({
  code: "SHERD_DATA_OUTLIVED",
  detail: `Node ${name} knows the other nodes by data directories that they no longer use.`,
});
