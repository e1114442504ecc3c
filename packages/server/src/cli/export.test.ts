import { expect, onTestFinished, test, vi } from "vitest";
import { formatOf } from "./export.ts";

test("only an option selects RDB, and a name that suggests it gets a note", async () => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  expect(await formatOf("dump.rdb", { format: "rdb" })).toBeDefined();
  expect(await formatOf("dump", { rdbTarget: "valkey" })).toBeDefined();
  expect(await formatOf("dump.rdb", { format: "jsonl" })).toBeUndefined();
  expect(await formatOf("dump.jsonl", {})).toBeUndefined();
  await expect(formatOf("dump", { format: "jsonl", rdbTarget: "redis" })).rejects.toThrow("needs --format rdb");
  expect(write).not.toHaveBeenCalled();

  for (const file of ["dump.rdb", "dump.rdb.gz"]) {
    expect(await formatOf(file, {})).toBeUndefined();
    expect(write).toHaveBeenLastCalledWith(expect.stringContaining(`${file} is written as JSON lines`));
  }
});
