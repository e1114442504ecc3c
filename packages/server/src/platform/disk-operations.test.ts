import { expect, test } from "vitest";
import { DiskOperations, newOperationTable, oldestOperationsIn } from "./disk-operations.ts";

test("each thread publishes its oldest operation, in whatever order operations end or fail", async () => {
  const table = newOperationTable();
  const kinds = () => oldestOperationsIn(table).map(({ kind }) => kind);
  const [main, engine] = [new DiskOperations(table, "main"), new DiskOperations(table, "engine")];
  const [first, second] = [main.begin("WAL write"), main.begin("file system call"), main.begin("WAL read")];
  main.end(second);
  expect(engine.tracked("store read", kinds)()).toEqual(["WAL write", "store read"]);
  main.end(first);
  await expect(engine.track("store sync", Promise.reject(new Error("EIO")))).rejects.toThrow("EIO");
  expect(kinds()).toEqual(["WAL read"]);
});
