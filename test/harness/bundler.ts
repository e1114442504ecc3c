import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { newDirectory } from "./directory.ts";
import { NO_RUBYGEMS, run } from "./external-programs.ts";

/** Installs the missing gems of a Gemfile for the current test, and returns the command that runs Ruby with them. */
export async function rubyWith(gemfile: string, skip: (why: string) => void): Promise<[string, ...string[]]> {
  if ((await run("bundle", ["--version"])).code !== 0) skip("not run: there is no Bundler");
  const home = newDirectory();
  copyFileSync(gemfile, join(home, "Gemfile"));
  const bundle = [`GEM_HOME=${home}`, `BUNDLE_GEMFILE=${join(home, "Gemfile")}`, "bundle"];
  if ((await run("env", [...bundle, "install", "--local"])).code !== 0) {
    const installed = await run("env", [...bundle, "install"]);
    if (installed.code !== 0 && NO_RUBYGEMS.test(installed.output)) skip("not run: RubyGems is unreachable here");
    expect(installed, installed.output).toMatchObject({ code: 0 });
  }
  console.log((await run("env", [...bundle, "list"])).output);
  return ["env", ...bundle, "exec", "ruby"];
}
