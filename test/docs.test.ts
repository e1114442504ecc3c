/** Checks that links between pages, and pages that messages name, exist. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, extname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("..", import.meta.url));
const NOT_OURS = new Set([".git", "data", "dist", "node_modules", "program", "target", "tmp", "vendor", "wasm"]);
const BINARY_OR_LONG = new Set([".hex", ".wasm", ".patch", ".png", ".tgz"]);

function* filesIn(directory: string): Generator<string> {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (NOT_OURS.has(entry.name)) continue;
    const path = join(directory, entry.name);
    if (entry.isDirectory()) yield* filesIn(path);
    else if (entry.isFile() && !BINARY_OR_LONG.has(extname(path)) && entry.name !== "package-lock.json") yield path;
  }
}

const files = [...filesIn(root)];
const pages = files.filter((path) => path.endsWith(".md"));
const textOf = (path: string): string => readFileSync(path, "utf8");
const withoutCode = (text: string): string =>
  text.replaceAll(/^```.*?^```$/gms, "").replaceAll(/`[^`\n]*`/g, (code) => code.replaceAll(/[[\]()]/g, ""));

const headingsOf = (path: string): string[] =>
  [
    ...textOf(path)
      .replaceAll(/^```.*?^```$/gms, "")
      .matchAll(/^#+ (.+)$/gm),
  ].map(([, title]) => `${title}`);

/** Returns the anchor that GitHub generates for a heading. */
const anchorOf = (title: string): string =>
  title
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}\s_-]/gu, "")
    .replaceAll(" ", "-");

const anchorsOf = (path: string): string[] => headingsOf(path).map(anchorOf);

interface Link {
  readonly from: string;
  readonly to: string;
  readonly anchor: string | undefined;
}

const isBroken = ({ to, anchor }: Omit<Link, "from">): boolean =>
  !existsSync(to) || (anchor !== undefined && !anchorsOf(to).includes(anchor));

const links: Link[] = pages.flatMap((from) =>
  [...withoutCode(textOf(from)).matchAll(/\]\(([^)\s]+)\)/g)].flatMap(([, target]) => {
    const [path, anchor] = `${target}`.split("#");
    if (/^[a-z]+:/.test(`${target}`)) return [];
    return [{ from, to: path === "" ? from : resolve(dirname(from), `${path}`), anchor }];
  }),
);

test("every link leads to a file, and to a heading where it names one", () => {
  expect(links.length).toBeGreaterThan(50);
  const broken = links.filter(isBroken);
  expect(
    broken.map(({ from, to, anchor }) => `${relative(root, from)}: ${relative(root, to)}#${anchor ?? ""}`),
  ).toEqual([]);
});

test("every page and section that code, a message or a setting refers to exists", () => {
  const named = files.flatMap((from) =>
    [...textOf(from).matchAll(/(?<![\w/.])docs\/[\w/.-]*\w(?:\.md, ([A-Z][\w ]+))?/g)].map(([words, chapter]) => {
      const page = words.replace(/, .*/, "");
      return { from: relative(root, from), page, chapter };
    }),
  );
  expect(named.length).toBeGreaterThan(50);
  const missing = named.filter(
    ({ page, chapter }) =>
      !existsSync(join(root, page)) ||
      (chapter !== undefined && !headingsOf(join(root, page)).some((title) => chapter.startsWith(title))),
  );
  expect(missing).toEqual([]);
});

test("every page of the manual can be reached from the README", () => {
  const reached = new Set([join(root, "README.md")]);
  for (const page of reached) {
    for (const { from, to } of links) if (from === page && to.endsWith(".md")) reached.add(to);
  }
  const manual = pages.filter((path) => relative(root, path).startsWith("docs"));
  expect(manual.filter((path) => !reached.has(path)).map((path) => relative(root, path))).toEqual([]);
});

test("the index lists every page of the manual but the formats, which have their own", () => {
  const index = join(root, "docs/README.md");
  const listed = new Set(links.filter(({ from }) => from === index).map(({ to }) => to));
  const unlisted = pages.filter((path) => !listed.has(path)).map((path) => relative(root, path));
  expect(unlisted.filter((path) => /^docs\/(?!formats\/|README)/.test(path))).toEqual([]);
});

test("`npm run suites` describes every long suite", () => {
  const listing = execFileSync(process.execPath, [join(root, "scripts/list-suites.mjs")], { encoding: "utf8" });
  const suites = readdirSync(join(root, "test/long")).filter((name) => name.endsWith(".test.ts"));
  expect(listing.match(/^\S+(?=\n +\S)/gm)).toEqual([...suites.sort().map((name) => name.split(".")[0]), "packages"]);
});
