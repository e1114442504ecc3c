import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { NO_MAVEN_CENTRAL, run } from "./external-programs.ts";

const COPY_GOAL = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";

/** Fetches the dependencies in a POM file for the current test, and returns their class path. */
export async function classPathOf(pom: string, skip: (why: string) => void): Promise<string> {
  if ((await run("mvn", ["--version"])).code !== 0) skip("not run: there is no Maven");
  const jars = mkdtempSync(join(tmpdir(), "sherd-jars-"));
  onTestFinished(() => rmSync(jars, { recursive: true, force: true }));
  const copied = await run("mvn", ["-q", "-B", "-f", pom, COPY_GOAL, `-DoutputDirectory=${jars}`]);
  if (copied.code !== 0 && NO_MAVEN_CENTRAL.test(copied.output)) skip("not run: Maven Central is unreachable here");
  expect(copied, copied.output).toMatchObject({ code: 0 });
  return join(jars, "*");
}
