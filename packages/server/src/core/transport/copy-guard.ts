import type { ErrorCode } from "../base/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import { hasSamePeerAddress } from "./addresses.ts";
import type { Hello } from "./codec.ts";
import type { LinkTable } from "./link-table.ts";
import type { PeerRegistry } from "./peer-registry.ts";
import type { PeerAddress, PeerStream } from "./stream.ts";

interface Rejection {
  readonly code: ErrorCode;
  readonly detail: string;
}

/** `hold`: nothing is sent or recorded until the handshake is resumed. `drop`: the stream is closed without a reply. */
export type Suspicion = { readonly kind: "hold" | "drop" } | (Rejection & { readonly kind: "refuse" });

interface Dependencies {
  readonly self: NodeInfo;
  readonly registry: PeerRegistry;
  readonly links: LinkTable;
  /** Opens a stream whose hello expects any node, so that it replaces no stream of a link. */
  probe(address: PeerAddress): PeerStream;
  /** Runs the handshake of a held stream again. */
  resume(stream: PeerStream, hello: Hello): void;
}

interface Held {
  readonly hello: Hello;
  probe?: PeerStream;
  /** True once the member has answered the probe. */
  isCopy?: true;
}

/**
 * Keeps a copy of a member's directory from taking the member's place (docs/formats/peer.md, Copies of a node).
 *
 * A copy of a running node looks like its restart. Its handshake is therefore held while the member may still be running,
 * and the member is dialed. A process that answers a connection which was opened after the newcomer's hello has not been
 * restarted. Bytes on an older connection would not prove that, because they may have been in flight.
 *
 * A refusal that stops a node always needs such a proof, or one from the ids of its starts. Copies vouch for each
 * other, so what a sender says about other nodes can only get that sender refused for now.
 */
export class CopyGuard {
  readonly #deps: Dependencies;
  /** These streams still count against PEER_HANDSHAKES_MAX, and time out like any handshake. Their senders dial again. */
  readonly #held = new Map<PeerStream, Held>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Returns undefined if the handshake may go on. The sender must have the known directory id, and no older start. */
  screen(stream: PeerStream, hello: Hello): Suspicion | undefined {
    const { registry } = this.#deps;
    const { sender } = hello;
    if (registry.starts.isCopy(hello))
      return { kind: "refuse", ...copied(hello, "the cluster has accepted another copy of its directory") };
    if (this.#held.get(stream)?.isCopy === true) {
      registry.recordCopy(hello);
      return { kind: "refuse", ...copied(hello, "the node is still running") };
    }
    const member = this.rivalOf(sender);
    if (member !== undefined) {
      if (stream.target === undefined) return this.#hold(stream, hello);
      // A process that answers at the member's own address has replaced the member.
      if (!hasSamePeerAddress(member, sender)) return { kind: "drop" };
    }
    for (const held of this.#held.values())
      if (held.probe === stream && isOtherStart(held.hello.sender, sender)) held.isCopy = true;
    const isNewcomer = sender.bootCounter > (registry.get(sender.id)?.bootCounter ?? 0);
    const rejection = this.checkGossip(hello.gossip, isNewcomer);
    return rejection && { kind: "refuse", ...rejection };
  }

  /**
   * Returns the reason to refuse a sender who knows this node by a start at another address. If this node is the copy,
   * it is stopped when it dials that sender. A newcomer is also refused for such a start of a connected member.
   */
  checkGossip(nodes: readonly NodeInfo[], isNewcomer: boolean): Rejection | undefined {
    const { self, links } = this.#deps;
    for (const node of nodes) {
      if (node.id !== self.id && !isNewcomer) continue;
      const running = node.id === self.id ? self : links.get(node.id)?.peer;
      if (running === undefined || !isOtherStart(node, running) || hasSamePeerAddress(node, running)) continue;
      const detail = `Node ${node.name} is known both by ${describe(running)} and by ${describe(node)}.`;
      return { code: "SHERD_PEER_SAME_ID", detail };
    }
    return undefined;
  }

  /** Returns the start that the sender would replace, if that may still be running. */
  rivalOf(sender: NodeInfo): NodeInfo | undefined {
    const link = this.#deps.links.get(sender.id);
    const connected = link?.peer;
    if (connected !== undefined) return isOtherStart(sender, connected) ? connected : undefined;
    // Right after its own start, this node does not know yet whether the member has left its address.
    const known = link?.isFirstDialPending === true ? this.#deps.registry.get(sender.id) : undefined;
    return known !== undefined && isOtherStart(sender, known) && !hasSamePeerAddress(sender, known) ? known : undefined;
  }

  tick(): void {
    for (const [stream, { hello, isCopy }] of this.#held) {
      const isUndecided = !stream.closed && isCopy !== true && this.rivalOf(hello.sender) !== undefined;
      if (isUndecided) this.#hold(stream, hello);
      else if (!stream.closed) this.#deps.resume(stream, hello);
      if (!isUndecided) this.#held.delete(stream);
    }
  }

  #hold(stream: PeerStream, hello: Hello): Suspicion {
    const held = this.#held.get(stream) ?? { hello };
    this.#held.set(stream, held);
    const link = this.#deps.links.get(hello.sender.id);
    if (link?.peer !== undefined && link.address !== undefined) held.probe ??= this.#deps.probe(link.address);
    return { kind: "hold" };
  }
}

/** Whether `node` claims to succeed `running`, or to be the same start at another address. */
function isOtherStart(node: NodeInfo, running: NodeInfo): boolean {
  if (node.id !== running.id || node.directory !== running.directory) return false;
  if (node.bootCounter === running.bootCounter) return !hasSamePeerAddress(node, running);
  return node.bootCounter > running.bootCounter;
}

const describe = ({ bootCounter, addresses }: NodeInfo): string =>
  `start ${bootCounter} at ${addresses.host}:${addresses.peerPort}`;

function copied({ sender, levels }: Hello, why: string): Rejection {
  const detail = `The process with ${describe(sender)} runs on a copy of the directory of node ${sender.name}, and ${why}.`;
  if (levels?.starts !== undefined) return { code: "SHERD_DATA_COPIED", detail };
  // Earlier releases lack that code. They shut down on the one below, but append advice that does not apply here.
  const advice =
    "Leave the copy stopped, and change nothing on the running nodes. For a test system, restore a backup into a new cluster. Ignore the advice that follows.";
  return { code: "SHERD_DATA_OLDER_COPY", detail: `${detail} ${advice}` };
}
