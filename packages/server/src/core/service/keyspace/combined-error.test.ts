import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { OK, type Reply } from "../../execution/commands/index.ts";
import {
  admitEffect,
  anyMayTakeEffect,
  DONE,
  pairsOf,
  REFUSALS,
  refused,
  UNKNOWN,
} from "../../execution/commands/testing/attempts.ts";
import { CLEAR_KEYS } from "../../execution/state-machine/index.ts";
import { combinedError } from "./combined-error.ts";

test.each(pairsOf([DONE, UNKNOWN, refused("WRONGTYPE"), ...REFUSALS]))("a write to two shards: %s", (_, ...endings) => {
  const replies = new Map(endings.map(({ reply }, at) => [groupId(at + 1), reply as Reply]));
  const error = combinedError(CLEAR_KEYS, replies, "", "");
  expect(error === undefined).toBe(endings.every((ending) => ending === DONE));
  expect(admitEffect([error ?? OK])).toEqual([anyMayTakeEffect(endings)]);
});
