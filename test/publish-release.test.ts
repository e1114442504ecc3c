import { execSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { newDirectory } from "./harness/directory.ts";

/**
 * Stands in for npm, Docker, Helm and gh. Like npm and GitHub, it refuses to create the same thing twice. Like npm's, its dry run
 * succeeds whatever the result of the token exchange, which the file `TARBALL.oidc` can replace.
 */
const TOOL = `#!/bin/bash
set -eC
call="\${0##*/} $*"
case $call in
  $FAILING) exit 1 ;;
  *--dry-run*verbose*) cat "$2.oidc" >&2 || echo "npm verbose oidc Successfully retrieved and set token" >&2; exit ;;
  "npm view"*) cat "$(tr /@ - <<< "\${5#@}").tgz.published" && exit; echo '{"error":{"code":"E404"}}'; exit 1 ;;
  "npm publish"*) sha1sum "$2" > "$2.published" ;;
  "gh release view"*) cat is-draft; exit ;;
  "gh release create"*) echo true > is-draft ;;
  "gh release edit"*) echo false >| is-draft ;;
esac
echo "$call" >> changes`;

const STEPS = [
  "npm publish ./sherd-client-1.2.3.tgz --provenance --access public",
  "docker load --input image-amd64.tar",
  "docker push ghcr.io/owner/name:1.2.3-amd64",
  "docker load --input image-arm64.tar",
  "docker push ghcr.io/owner/name:1.2.3-arm64",
  "docker buildx imagetools create --tag ghcr.io/owner/name:1.2.3 ghcr.io/owner/name:1.2.3-amd64 ghcr.io/owner/name:1.2.3-arm64",
  "helm push sherd-chart-1.2.3.tgz oci://ghcr.io/owner/charts",
  "npm publish ./sherd-1.2.3.tgz --provenance --access public",
  "gh release create v1.2.3 *",
  "gh release upload v1.2.3 *",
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
  /** The commands that match the glob pattern `failing` fail. */
  const spawn = (mode: string, failing = "nothing") => {
    const env = { PATH: `${cwd}/bin:${process.env["PATH"]}`, GITHUB_REPOSITORY: "Owner/Name", FAILING: failing };
    return spawnSync("bash", [".ci/publish-release", mode, "."], { cwd, env, encoding: "utf8" });
  };
  const run = (mode: string, failing?: string) => spawn(mode, failing).status;
  return { cwd, spawn, run, changes: () => readFileSync(join(cwd, "changes"), "utf8") };
}

test("a release that fails at each step in turn is completed by the reruns", () => {
  const { run, changes } = fakeRelease();
  for (const step of STEPS) expect(run("--publish", step), step).toBe(1);
  expect([run("--publish"), run("--publish")]).toEqual([0, 0]);
  for (const step of STEPS) expect(changes()).toContain(step.replace("*", ""));
});

test("nothing is published in a dry run, or if npm is unreachable or has another build", () => {
  const { cwd, run, changes } = fakeRelease();
  expect([run("--dry-run"), run("--check"), run("--dryrun"), run("--publish", "npm view*")]).toEqual([0, 0, 2, 1]);
  writeFileSync(join(cwd, "sherd-1.2.3.tgz.published"), "another checksum");
  expect([run("--publish"), changes()]).toEqual([1, ""]);
});

const REFUSED = "npm verbose oidc Failed token exchange request with body message: package not found";

test.each([
  { file: "sherd-client", name: "@sherd/client", log: REFUSED, reason: REFUSED },
  { file: "sherd", name: "sherd", log: REFUSED, reason: REFUSED },
  { file: "sherd", name: "sherd", log: "", reason: "npm has not asked for a token." },
])("nothing is published if npm gives no token for $name: $reason", ({ file, name, log, reason }) => {
  const { cwd, spawn, changes } = fakeRelease();
  writeFileSync(join(cwd, `${file}-1.2.3.tgz.oidc`), log);
  for (const [mode, expected] of Object.entries({ "--dry-run": 0, "--check": 1, "--publish": 1 })) {
    const { status, stderr } = spawn(mode);
    expect(status, mode).toBe(expected);
    expect(stderr).toContain(reason);
    expect(stderr).toContain(`npm does not trust this caller with ${name}.`);
  }
  expect(changes()).toBe("");
});

test("nothing is pushed if npm's dry run fails, or if npm gives a token but refuses the first package", () => {
  const { run, changes } = fakeRelease();
  for (const mode of ["--dry-run", "--check", "--publish"]) expect(run(mode, "*/sherd-1.2.3.tgz*--dry-run*")).toBe(1);
  expect([run("--publish", "npm publish*public"), changes()]).toEqual([1, ""]);
});

test("the workflow has no token for npm, and asks npm before it runs the tests", () => {
  const text = readFileSync(new URL("../.github/workflows/release.yml", import.meta.url), "utf8");
  expect(text).not.toMatch(/secrets\.|NODE_AUTH_TOKEN|registry-url:/);
  const { jobs } = parse(text) as { jobs: Record<string, { needs?: string | string[]; permissions?: object }> };
  expect(JSON.stringify(jobs["check-npm"])).toContain("publish-release --check");
  for (const name of ["ci", "soak"]) expect([jobs[name]?.needs].flat()).toContain("check-npm");
  for (const name of ["check-npm", "publish"]) expect(jobs[name]?.permissions).toMatchObject({ "id-token": "write" });
});
