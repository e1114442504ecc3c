import { execSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { newDirectory } from "./harness/directory.ts";

/** Stands in for npm, Docker, Helm and gh. Like npm and GitHub, it refuses to create the same thing twice. */
const TOOL = `#!/bin/bash
set -eC
call="\${0##*/} $*"
case $call in
  *"$FAILING"*) exit 1 ;;
  *--dry-run*) exit ;;
  "npm view"*) cat "$(tr /@ - <<< "\${5#@}").tgz.published" && exit; echo '{"error":{"code":"E404"}}'; exit 1 ;;
  "npm publish"*) sha1sum "$2" > "$2.published" ;;
  "gh release view"*) cat is-draft; exit ;;
  "gh release create"*) echo true > is-draft ;;
  "gh release edit"*) echo false >| is-draft ;;
esac
echo "$call" >> changes`;

const STEPS = [
  "docker push ghcr.io/owner/name:1.2.3",
  "helm push sherd-chart-1.2.3.tgz oci://ghcr.io/owner/charts",
  "npm publish ./sherd-client-1.2.3.tgz --provenance --access public",
  "npm publish ./sherd-1.2.3.tgz --provenance --access public",
  "gh release create v1.2.3",
  "gh release upload v1.2.3",
  "gh release edit v1.2.3 --draft=false",
];

function fakeRelease() {
  const cwd = newDirectory();
  cpSync(new URL("../.ci", import.meta.url), join(cwd, ".ci"), { recursive: true });
  writeFileSync(join(cwd, "package.json"), '{"version":"1.2.3"}');
  mkdirSync(join(cwd, "bin"));
  for (const name of ["npm", "docker", "helm", "gh"]) writeFileSync(join(cwd, "bin", name), TOOL, { mode: 0o755 });
  for (const name of ["sherd", "sherd-client", "sherd-chart"]) writeFileSync(join(cwd, `${name}-1.2.3.tgz`), name);
  execSync("sha256sum *.tgz > SHA256SUMS && touch changes", { cwd });
  const run = (mode: string, failing = "nothing") => {
    const env = { PATH: `${cwd}/bin:${process.env["PATH"]}`, GITHUB_REPOSITORY: "Owner/Name", FAILING: failing };
    return spawnSync("bash", [".ci/publish-release", mode, "."], { cwd, env }).status;
  };
  return { cwd, run, changes: () => readFileSync(join(cwd, "changes"), "utf8") };
}

test("a release that fails at each step in turn is completed by the reruns", () => {
  const { run, changes } = fakeRelease();
  for (const step of STEPS) expect(run("--publish", step), step).toBe(1);
  expect([run("--publish"), run("--publish")]).toEqual([0, 0]);
  for (const step of STEPS) expect(changes()).toContain(step);
});

test("nothing is published in a dry run, or if npm is unreachable or has another build", () => {
  const { cwd, run, changes } = fakeRelease();
  expect([run("--dry-run"), run("--dryrun"), run("--publish", "npm view")]).toEqual([0, 2, 1]);
  writeFileSync(join(cwd, "sherd-1.2.3.tgz.published"), "another checksum");
  expect([run("--publish"), changes()]).toEqual([1, ""]);
});
