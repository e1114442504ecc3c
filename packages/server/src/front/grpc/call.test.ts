import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { errorReply, type Reply } from "../../core/execution/commands/index.ts";
import {
  admitEffect,
  anyMayTakeEffect,
  DONE,
  type Ending,
  LOST,
  pairsOf,
  REFUSALS,
  refused,
  SESSION_REFUSALS,
  UNKNOWN,
} from "../../core/execution/commands/testing/attempts.ts";
import { DeadlineCall } from "./call.ts";
import { InFlightLimit } from "./inflight.ts";
import { RETRY_MS } from "./limits.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Runs a write. After the given attempts, the user loses the permission, or the shard has no leader. */
function run(endings: readonly Ending[], isInSession: boolean, isDeniedLater: boolean) {
  const replies: Reply[] = [];
  const made: Ending[] = [];
  const attempt = (complete: (reply: Reply) => void): void => {
    if (!isInSession) expect(anyMayTakeEffect(made)).toBe(false);
    const ending = endings[made.length] ?? refused("CLUSTERDOWN");
    made.push(ending);
    if (typeof ending.reply !== "string") complete(ending.reply);
  };
  const deny = (): void => void replies.push(errorReply("NOPERM", "denied"));
  const call = new DeadlineCall(
    { bytes: 1, isWrite: true, isInSession, run: attempt },
    new InFlightLimit(1),
    5 * RETRY_MS,
    {
      reply: (reply) => replies.push(reply),
      exhausted: () => expect.unreachable(),
      refusal: () => (isDeniedLater && made.length === endings.length ? deny : undefined),
    },
  );
  vi.runAllTimers();
  expect(call.abandon()).toBe(false);
  return { replies, made };
}

test.each(pairsOf([DONE, UNKNOWN, LOST, ...REFUSALS, ...SESSION_REFUSALS]))("a write: %s", (_, ...endings) => {
  for (const isInSession of [false, true]) {
    for (const isDeniedLater of [false, true]) {
      const { replies, made } = run(endings, isInSession, isDeniedLater);
      // At the deadline, a write in a session is always reported as unknown.
      expect(admitEffect(replies)).toEqual([anyMayTakeEffect(made) || (isInSession && made.length > 2)]);
    }
  }
});

test.each(["WRONGTYPE", "ERR", "SESSIONACKED"])("a stored %s holds for all attempts in a session", (kind) => {
  expect(run([UNKNOWN, refused(kind)], true, false).replies).toMatchObject([{ kind }]);
});
