import { Violation } from "../world/index.ts";
import { type Argv, execute, Keyspace, matches, type Seen, show, showReply } from "./model/index.ts";

export interface Push {
  /** Unique in their queue. */
  readonly elements: readonly string[];
  readonly outcome: "done" | "refused" | "unknown";
}

/** A blocking command. */
export interface Take {
  /** The maximum number of elements that the command pops. */
  readonly most: number;
  /** Whether the command moves its element to the target list. */
  readonly moves: boolean;
  /** The popped elements, or undefined if the outcome is unknown. */
  readonly elements: readonly string[] | undefined;
}

/** The operations on an initially empty queue, and its final contents, which were read atomically. */
export interface QueueHistory {
  readonly key: string;
  readonly pushes: readonly Push[];
  readonly takes: readonly Take[];
  readonly left: readonly string[];
  readonly target: readonly string[];
}

/** Each acknowledged element is in exactly one place: with a client, in the queue, or in the target list. */
export function checkQueue({ key, pushes, takes, left, target }: QueueHistory): void {
  const broken = (detail: string): never => {
    throw new Violation("blocked clients get each element once", `${key}: ${detail}`);
  };
  const elementsOf = (outcome: Push["outcome"]): string[] =>
    pushes.flatMap((push) => (push.outcome === outcome ? push.elements : []));
  const delivered = (moves: boolean): string[] =>
    takes.flatMap((take) => (take.moves === moves ? (take.elements ?? []) : []));
  const unknown = (moves: boolean): number =>
    takes.reduce((sum, take) => sum + (take.moves === moves && take.elements === undefined ? take.most : 0), 0);

  const acknowledged = elementsOf("done");
  const pushed = [...acknowledged, ...elementsOf("unknown")];
  const moved = delivered(true);
  const movedUnseen = target.filter((element, at) => !moved.includes(element) || target.indexOf(element) < at);
  const found = [...delivered(false), ...moved, ...movedUnseen, ...left];
  for (const [at, element] of found.entries()) {
    if (!pushed.includes(element)) broken(`${element} was never pushed, or its push was refused`);
    if (found.indexOf(element) < at) broken(`${element} is in two places`);
  }
  for (const element of moved) if (!target.includes(element)) broken(`${element} was moved, but is not in the target`);
  if (movedUnseen.length > unknown(true)) broken(`${movedUnseen.join(" ")} moved, but no client was told`);
  const lost = acknowledged.filter((element) => !found.includes(element));
  if (lost.length > unknown(false)) broken(`${lost.join(" ")} lost; unanswered pops explain ${unknown(false)}`);
}

/** A blocking command with its reply. */
export interface Served {
  readonly command: Argv;
  readonly reply: Seen;
}

/**
 * Checks that the clients got the replies that Redis gives after `writes`. `clients` starts with the longest-waiting.
 */
export function checkServingOrder(writes: readonly Argv[], clients: readonly Served[]): void {
  const keys = new Keyspace(0);
  execute(keys, writes);
  const expected = clients.map(({ command }) => execute(keys, [command]));
  if (
    matches(
      expected,
      clients.map(({ reply }) => reply),
    )
  )
    return;
  const lines = clients.map(
    ({ command, reply }, at) =>
      `${show([command])}: got ${showReply(reply)}, expected ${showReply(expected[at] ?? null)}`,
  );
  throw new Violation("the client that has waited longest is served first", [show(writes), ...lines].join("\n"));
}
