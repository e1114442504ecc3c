/** The ways in which an attempt of a write can end, for tests that run every pair of them against a retry loop. */
import { errorReply, INDETERMINATE, integer, NEEDS_COORDINATOR, noEffectError, type Reply } from "../index.ts";

export interface Ending {
  readonly name: string;
  /** A `returned` attempt has not run, and has no reply. Nothing is heard of a `lost` one. */
  readonly reply: Reply | "returned" | "lost";
  readonly mayTakeEffect: boolean;
}

export const refused = (kind: string, text = "refused"): Ending => ({
  name: kind,
  reply: errorReply(kind, text),
  mayTakeEffect: false,
});

export const DONE: Ending = { name: "done", reply: integer(1), mayTakeEffect: true };
export const UNKNOWN: Ending = { name: "INDETERMINATE", reply: INDETERMINATE, mayTakeEffect: true };
export const LOST: Ending = { name: "lost", reply: "lost", mayTakeEffect: true };
export const RETURNED: Ending = { name: "returned", reply: "returned", mayTakeEffect: false };
export const SESSION_REFUSALS: readonly Ending[] = ["SESSIONUNKNOWN", "SESSIONGAP", "SESSIONFULL"].map((kind) =>
  refused(kind),
);
/** The errors that concern only one attempt. */
export const REFUSALS: readonly Ending[] = [
  ...["CLUSTERDOWN", "TRYAGAIN", "LOADING", "MISCONF", "OOM", NEEDS_COORDINATOR.kind].map((kind) => refused(kind)),
  { name: "ERR", reply: noEffectError("ERR", "the level is too low"), mayTakeEffect: false },
];

/** Returns rows for `test.each`. The first column is the pair's name. */
export const pairsOf = (endings: readonly Ending[]): [string, Ending, Ending][] =>
  endings.flatMap((first) =>
    endings.map((second): [string, Ending, Ending] => [`${first.name}, then ${second.name}`, first, second]),
  );

/** What each reply tells a client: true if its write has or may have taken effect. */
export const admitEffect = (replies: Iterable<Reply>): boolean[] =>
  Array.from(replies, (reply) => reply.type !== "error" || reply.kind === "INDETERMINATE");

export const anyMayTakeEffect = (endings: readonly Ending[]): boolean =>
  endings.some(({ mayTakeEffect }) => mayTakeEffect);
