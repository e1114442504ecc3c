import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { noticeOf } from "../scripts/notice.mjs";

const read = (path: string): string => readFileSync(new URL(`../packages/${path}`, import.meta.url), "utf8");
const notice = read("server/wasm/NOTICE");

const ROOT = "sherd-raft-core";
/**
 * Dependencies that are not linked, which Cargo.lock does not tell: macros, build scripts, and crates for other
 * targets. `cargo tree --target wasm32-unknown-unknown -e normal,no-proc-macro` shows whether a new crate belongs here.
 */
const NOT_LINKED = ["getset", "prost-derive", "protobuf-build", "thiserror-impl", "zerocopy-derive", "libc", "wasi"];

/** `name version` of each crate that the root reaches. */
function linkedCrates(): string[] {
  const crates = read("raft-core/Cargo.lock")
    .split("[[package]]\n")
    .slice(1)
    .map((block) => ({
      name: /^name = "(.*)"$/m.exec(block)?.[1] as string,
      version: /^version = "(.*)"$/m.exec(block)?.[1] as string,
      dependencies: [...block.matchAll(/^ "(.*)",$/gm)].map((match) => match[1] as string),
    }));
  const reached = new Set(crates.filter(({ name }) => name === ROOT));
  for (const { dependencies } of reached) {
    for (const crate of crates) {
      // A dependency is written with its version where the lock file has several.
      const isNamed = dependencies.includes(crate.name) || dependencies.includes(`${crate.name} ${crate.version}`);
      if (isNamed && !NOT_LINKED.includes(crate.name)) reached.add(crate);
    }
  }
  return [...reached].filter(({ name }) => name !== ROOT).map(({ name, version }) => `${name} ${version}`);
}

test("the NOTICE lists exactly the crates that are linked into the Raft core, each with a license", () => {
  const listed = [...notice.matchAll(/^ {2}(\S+ \d+\.\d+\.\d+) +(?:MIT|Apache-2\.0)\b/gm)].map(
    (match) => match[1] as string,
  );
  expect(listed).toContain("raft 0.7.0");
  expect(listed.toSorted()).toEqual(linkedCrates().toSorted());
});

test.each(["leveldb", "lua"])("the NOTICE names the libraries that %s.wasm is linked with", (module) => {
  const sources: Readonly<Record<string, string>> = { c: "musl", m: "musl", "c++": "libc++", "c++abi": "libc++abi" };
  const libraries = [...read(`${module}/build.sh`).matchAll(/ -l([\w+]+)/g)].map((match) => match[1] as string);
  expect(libraries).toContain("c");
  for (const library of libraries) expect(notice).toContain(sources[library] ?? `lib${library}`);
});

test("a bundled library needs a license, and a subdirectory's license is added to it", () => {
  const top = mkdtempSync(join(tmpdir(), "sherd-notice-"));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const root = join(top, "node_modules/@scope/library");
  mkdirSync(join(root, "vendor"), { recursive: true });
  writeFileSync(
    join(root, "package.json"),
    JSON.stringify({ name: "@scope/library", version: "1.0.0", license: "MIT" }),
  );
  const modules = [join(top, "own.js"), join(root, "vendor/index.js")];
  expect(() => noticeOf(modules)).toThrow("@scope/library has no license file");
  writeFileSync(join(root, "LICENSE.md"), "outer\n");
  writeFileSync(join(root, "vendor/COPYING"), "inner\n");
  expect(noticeOf(modules)).toBe("@scope/library 1.0.0 (MIT)\n\nouter\n\ninner\n");
});
