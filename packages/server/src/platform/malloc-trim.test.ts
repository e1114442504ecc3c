import { createRequire, isBuiltin } from "node:module";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadMallocTrim } from "./malloc-trim.ts";

const { header } = process.report.getReport() as { header: object };
const canTrim = "glibcVersionRuntime" in header && isBuiltin("node:ffi");

test("malloc_trim is loaded wherever Node can call glibc, and is silently missing elsewhere", () => {
  const onFailed = vi.fn();
  expect(loadMallocTrim(onFailed) !== undefined).toBe(canTrim);
  expect(onFailed).not.toHaveBeenCalled();
});

test("a change of node:ffi is reported, if Node has that module", () => {
  const error = new TypeError("unknown signature");
  if (canTrim) {
    const dlopen = vi.spyOn(createRequire(import.meta.url)("node:ffi"), "dlopen").mockImplementation(() => {
      throw error;
    });
    onTestFinished(() => dlopen.mockRestore());
  }
  const failures: Error[] = [];
  expect(loadMallocTrim((failure) => failures.push(failure))).toBeUndefined();
  expect(failures).toEqual(canTrim ? [error] : []);
});
