import { expect, test } from "vitest";
import { nodeId } from "../base/index.ts";
import { decodeMessage, encodeQuery, MessageTag, type QueryMessage } from "../replication/messages/index.ts";
import { PeerQueries, QUERY_REPLY_BYTES_MAX, type QueryResult } from "./peer-queries.ts";
import { UniqueNumbers } from "./unique-numbers.ts";

const [PEER, OTHER, DOWN] = ["a", "b", "c"].map((digit) => nodeId(digit.repeat(40))) as [never, never, never];

/** The node is its own peer. `deliver` hands it its next query, and then the reply. */
function start() {
  const sent: QueryMessage[] = [];
  const results: QueryResult[] = [];
  const queries = new PeerQueries({
    env: { requestIteration: () => {} },
    links: {
      isUp: (node) => node !== DOWN,
      send: (_, bytes) => sent.push((decodeMessage(bytes) as { query: QueryMessage }).query),
    },
    numbers: new UniqueNumbers(1),
  });
  const ask = (node: never, query: unknown) => queries.ask(node, query, (result) => results.push(result));
  const deliver = (replier = PEER): void => {
    queries.onQuery(PEER, sent.shift() as QueryMessage);
    queries.onReply(replier, sent.pop() as QueryMessage);
  };
  return { queries, sent, results, ask, deliver };
}

test("the bytes of a query are as documented", () => {
  expect([...encodeQuery(MessageTag.query, { id: 258, body: [] })]).toEqual([90, 2, 1, 0, 0, 0, 0, 0, 0, 91, 93]);
});

test("a query gets its reply, or the reason why there is none", () => {
  const { queries, sent, results, ask, deliver } = start();
  expect([ask(DOWN, 1), sent]).toEqual(["down", []]);
  queries.answerWith((query) =>
    query === "large" ? "x".repeat(QUERY_REPLY_BYTES_MAX) : query === 1 ? [2] : undefined,
  );
  for (const query of [1, "unknown", "large"]) {
    ask(PEER, query);
    deliver();
  }
  ask(PEER, 1);
  queries.linkDown(PEER);
  deliver();
  expect(results).toEqual([{ reply: [2] }, { failure: "unanswered" }, { failure: "unanswered" }, { failure: "down" }]);
});

test("a reply to a withdrawn query, or from another node, is ignored", () => {
  const { results, ask, deliver } = start();
  (ask(PEER, 1) as () => void)();
  deliver();
  ask(PEER, 1);
  deliver(OTHER);
  expect(results).toEqual([]);
});
