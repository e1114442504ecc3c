import { afterEach, describe, expect, test, vi } from "vitest";
import {
  INDETERMINATE,
  isUnloggedError,
  noEffectError,
  type Reply,
  wholeKeyspace,
} from "../../execution/commands/index.ts";
import {
  anyMayTakeEffect,
  DONE,
  pairsOf,
  RETURNED,
  refused,
  UNKNOWN,
} from "../../execution/commands/testing/attempts.ts";
import { DECISION_CODEC } from "../../execution/state-machine/index.ts";
import type { Request } from "../replica/index.ts";
import { CommitProposal } from "./commit-proposal.ts";

describe.each(["before", "after"])("the leadership is lost %s the second proposal ends", (when) => {
  afterEach(() => vi.restoreAllMocks());

  test.each(pairsOf([DONE, UNKNOWN, RETURNED, refused("CLUSTERDOWN"), refused("ERR")]))("%s", (_, ...endings) => {
    vi.spyOn(DECISION_CODEC, "encode").mockReturnValue(new Uint8Array());
    const replies: Reply[] = [];
    const rerouted: unknown[] = [];
    const proposed: Request[] = [];
    const deps = {
      env: { requestIteration: () => {} },
      scripts: () => undefined,
      requests: () => ({ reroute: (_group: number, items: unknown[]) => rerouted.push(...items) }),
    };
    const replica = { requests: { submitWrite: (request: Request) => proposed.push(request) } };
    const queued = { spec: wholeKeyspace.flushall, request: { complete: (reply: Reply) => replies.push(reply) } };
    const result = { reply: noEffectError("CLUSTERDOWN", "a shard has stopped"), effects: [] };
    const proposal = new CommitProposal(
      deps as never,
      replica as never,
      [queued as never],
      [result as never],
      {} as never,
    );
    for (const [at, { reply }] of endings.entries()) {
      proposal.propose();
      if (at === 1 && when === "before") proposal.leadershipLost();
      if (typeof reply === "string") proposed[at]?.returnToSender?.();
      else proposed[at]?.complete(reply);
    }
    if (when === "after") proposal.leadershipLost();
    const made = endings.slice(0, proposed.length);
    const reply = made.includes(DONE) ? result.reply : INDETERMINATE;
    expect([replies, rerouted]).toEqual(anyMayTakeEffect(made) ? [[reply], []] : [[], [queued]]);
    expect(replies.some(isUnloggedError)).toBe(false);
  });
});
