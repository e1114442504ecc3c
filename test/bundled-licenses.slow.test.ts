import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type BuildOptions, build } from "rolldown";
import { expect, test } from "vitest";

const pathOf = (path: string): string => fileURLToPath(new URL(`../packages/${path}`, import.meta.url));

/** Words from the text of each license. A bundled library with another license needs a decision. */
const LICENSE_WORDS: Readonly<Record<string, string>> = {
  "0BSD": "for any purpose with or without fee is hereby granted.",
  "Apache-2.0": "TERMS AND CONDITIONS FOR USE, REPRODUCTION, AND DISTRIBUTION",
  "BSD-2-Clause": "Redistributions in binary form must reproduce",
  "BSD-3-Clause": "may be used to endorse or promote products",
  ISC: "Permission to use, copy, modify, and/or distribute this software",
  MIT: "Permission is hereby granted, free of charge",
  Zlib: "Altered source versions must be plainly marked",
};

/** An entry point of the program has the same relative path as the compiled module that it is made from. */
const entryPoints = (): string[] =>
  readdirSync(pathOf("server/program"), { recursive: true, encoding: "utf8" })
    .filter((file) => file !== "client.cjs")
    .map((file) => pathOf(`server/dist/${file.replace(/\.cjs$/, ".js")}`))
    .filter((path) => path.endsWith(".js") && existsSync(path));

const BUNDLES: Readonly<Record<string, () => BuildOptions>> = {
  "server/program/NOTICE": () => ({ input: entryPoints(), platform: "node" }),
  "server/program/console/NOTICE": () => ({
    input: pathOf("console/src/page/main.tsx"),
    tsconfig: false,
    transform: { jsx: { importSource: "preact" } },
  }),
};

/** Bundles again in memory, and returns the name, version and license of each library whose code is in the result. */
async function librariesOf(options: BuildOptions): Promise<{ name: string; version: string; license: string }[]> {
  const { output } = await build({ ...options, write: false, logLevel: "silent" });
  const modules = output.flatMap((chunk) => (chunk.type === "chunk" ? Object.keys(chunk.modules) : []));
  const roots = new Set(modules.flatMap((id) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id) ?? []));
  return Array.from(roots, (root) => JSON.parse(readFileSync(`${root}/package.json`, "utf8")));
}

test.each(Object.entries(BUNDLES))("%s has the text of each license of each bundled library", async (path, bundle) => {
  const entries = readFileSync(pathOf(path), "utf8")
    .split(/^-{80}\n(?=\S+ \d\S* \(.+\)$)/m)
    .map((entry) => entry.replace(/\s+/g, " "));
  const libraries = await librariesOf(bundle());
  expect(libraries.length).toBeGreaterThan(1);
  const missing = libraries.flatMap(({ name, version, license }) => {
    const entry = entries.find((text) => text.startsWith(`${name} ${version} `));
    const lacks = (id: string): boolean => LICENSE_WORDS[id] === undefined || !entry?.includes(LICENSE_WORDS[id]);
    const ids = license.replace(/[()]/g, "").split(" AND ");
    return ids.filter(lacks).map((id) => `${name}: ${id}`);
  });
  expect(missing).toEqual([]);
});
