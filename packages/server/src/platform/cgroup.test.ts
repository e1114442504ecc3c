import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { inheritedMemoryLimit } from "./cgroup.ts";
import { availableMemory, sharedMemoryBytes } from "./memory.ts";

test.each([
  ["a slice", "0::/a/b/c", { "a/memory.max": "500", "a/b/memory.max": "900", "a/b/c/memory.max": "max" }, 500],
  ["a throttled slice", "0::/a/b", { "a/memory.max": "max", "a/memory.high": "400" }, 400],
  ["version 1", "4:memory:/a\n0::/", { "memory/a/memory.stat": "rss 1\nhierarchical_memory_limit 300" }, 300],
  ["version 1 in a container", "4:memory:/docker/a", { "memory/memory.stat": "hierarchical_memory_limit 200" }, 200],
  ["a sibling", "0::/a", { "b/memory.max": "100" }, Number.POSITIVE_INFINITY],
])("the inherited memory limit with %s", (_, groups, files, expected) => {
  const root = mkdtempSync(join(tmpdir(), "sherd-test-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  };
  write("proc/self/cgroup", groups);
  for (const [name, text] of Object.entries(files)) write(`sys/fs/cgroup/${name}`, text);
  expect(inheritedMemoryLimit(root)).toBe(expected);
});

test("the limit of an ancestor is shared like a host's memory, and the group's own limit is not", () => {
  using _ = vi.spyOn(process, "constrainedMemory").mockReturnValue(900);
  expect(availableMemory(sharedMemoryBytes(500))).toEqual({ bytes: 500, isLimit: false });
  expect(availableMemory(sharedMemoryBytes(900))).toEqual({ bytes: 900, isLimit: true });
});
