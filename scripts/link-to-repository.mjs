// `node scripts/link-to-repository.mjs URL` prepares the package in the working directory for packing. The package has the
// manual but not the sources, so links to files that it lacks are pointed to the repository's files below the URL.
// It edits the pages in place: run it in a copy, as .ci/pack-release does.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { posix } from "node:path";

const [url] = process.argv.slice(2);
if (url === undefined) throw new Error("Give the URL of the repository's files.");

const report = execFileSync("npm", ["pack", "--dry-run", "--json", "--ignore-scripts"], { encoding: "utf8" });
const packed = Object.values(JSON.parse(report))[0].files.map(({ path }) => path);
const isPacked = (target) => packed.some((path) => path === target || path.startsWith(posix.join(target, "/")));

/** Matches a block or a span of code, which stays as it is, or else a relative link's path. */
const CODE_OR_LINK = /^ *```.*?^ *```$|`[^`\n]*`|\]\(([^\s#:)]+)(?=[#)])/gms;

for (const page of packed.filter((path) => path.endsWith(".md") && !path.startsWith("node_modules/"))) {
  const text = readFileSync(page, "utf8").replaceAll(CODE_OR_LINK, (match, path) => {
    if (path === undefined) return match;
    const target = posix.join(posix.dirname(page), path);
    return isPacked(target) ? match : `](${url}/${target}`;
  });
  writeFileSync(page, text);
}
