import { expect, test } from "vitest";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { type Reporter, TOPICS } from "../../core/service/console/index.ts";
import { ReportCollector } from "./report-collector.ts";

test("any number of different requests share eight queries, and each gets the samples that it wants", async () => {
  const node = new FakeNode({ nodes: [{ clusterPort: 1 }, { clusterPort: 2 }] });
  let queries = 0;
  const ask = (): "down" => {
    queries += 1;
    return "down";
  };
  const collector = new ReportCollector(node, { ask }, { answer: (query: unknown) => query } as Reporter);
  const times = Array.from({ length: 200 }, (_, seconds) => Date.now() - 1_000 * seconds);
  const asked = TOPICS.toReversed().flatMap((topic) =>
    times.map(async (wantedMs) => {
      const query = (await collector.collect(topic, wantedMs)).get(node.id) as unknown as { afterMs: number };
      expect(query).toMatchObject({ topic });
      expect(query.afterMs).toBeLessThanOrEqual(wantedMs);
    }),
  );
  await Promise.all(asked);
  expect(queries).toBe(8);
});
