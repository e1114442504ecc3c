import { expect, test } from "vitest";
import { WAITS_FOR_NODE } from "../../execution/commands/index.ts";
import type { Peer } from "./peer.ts";
import type { Peers } from "./peers.ts";
import { Silence } from "./silence.ts";

const idle = (count: number, answer = 10): number[] => Array.from({ length: count }, () => answer);

test.each<[string, number[], number, boolean]>([
  ["six equal answers", idle(6), 0, true],
  ["five equal answers", idle(5), 0, false],
  ["idle answers around one that shows work", [...idle(5), WAITS_FOR_NODE, ...idle(5)], 0, false],
  ["idle answers that change", [...idle(5), ...idle(5, 20)], 0, false],
  ["eleven equal answers and a reprieve", idle(11), 1, false],
  ["twelve equal answers and a reprieve", idle(12), 1, true],
])("only idle answers in a row show that a connection is lost: %s", (_name, answers, reprieves, isLost) => {
  const silence = new Silence({} as Peers, {} as Peer, false, reprieves);
  for (const answer of answers) silence.onAnswer(answer);
  expect(silence.isLost).toBe(isLost);
});
