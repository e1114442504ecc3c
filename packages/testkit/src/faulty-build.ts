import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { SHERD_CLI, SherdProcess } from "./sherd-process.ts";

/** A mistake in one command. It also occurs inside transactions and scripts, and on the coordinator. */
export interface CommandMistake {
  /** The command's name in lower case, such as "incrby". */
  readonly command: string;
  /** The mistake occurs only if one of the arguments is this text. */
  readonly key: string;
  /**
   * - "throw": the handler throws a TypeError with the message "planted mistake".
   * - "throw-after": the handler makes its changes, and then throws.
   * - "throw-in-check": the check of the arguments throws.
   * - "wrong-sum": the handler gets a last argument that is too high by one, so INCRBY adds 26 instead of 25.
   * - "die": the process is killed inside the handler, as when it runs out of memory.
   */
  readonly effect: keyof typeof EFFECTS;
}

/** Any other mistake. `find` must occur exactly once in the bundle, `packages/server/program`. */
export interface TextMistake {
  readonly find: string;
  readonly replace: string;
}

export type Mistake = CommandMistake | TextMistake;

const THROW = `throw new TypeError("planted mistake");`;
const inHandler = (code: string): string =>
  `run(context, slot, args) { if (matches(args)) { ${code} } return original.run(context, slot, args); }`;

/** The source of the method that replaces the one in the command's declaration, `original`. */
const EFFECTS: Record<"throw" | "throw-after" | "throw-in-check" | "wrong-sum" | "die", string> = {
  throw: inHandler(THROW),
  "throw-after": inHandler(
    `const reply = original.run(context, slot, args); if (reply?.type === undefined) return reply; ${THROW}`,
  ),
  "throw-in-check": `check(args, rules) { if (matches(args)) ${THROW} return original.check?.(args, rules); }`,
  "wrong-sum": inHandler(`args = args.with(-1, new TextEncoder().encode(String(Number(text(args.at(-1))) + 1)));`),
  die: inHandler(`process.kill(process.pid, "SIGKILL");`),
};

/** Every command's declaration passes through this function. */
const DEFINE_COMMAND = "function defineCommand(family, declaration) {";
/** All commands are declared when this function runs. */
const AFTER_DECLARATIONS = "function indexByOpcode() {";

function patchesOf(mistake: Mistake): TextMistake[] {
  if ("find" in mistake) return [mistake];
  const name = JSON.stringify(mistake.command);
  const plant = `
    if (declaration.name === ${name} && declaration.run !== undefined) {
      const original = declaration;
      const text = (bytes) => new TextDecoder().decode(bytes);
      const matches = (args) => args.some((arg) => text(arg) === ${JSON.stringify(mistake.key)});
      declaration = { ...original, ${EFFECTS[mistake.effect]} };
      (globalThis.plantedCommands ??= []).push(${name});
    }`;
  const verify = `
    if (!globalThis.plantedCommands?.includes(${name})) throw new Error("cannot plant a mistake in the command " + ${name});`;
  return [
    { find: DEFINE_COMMAND, replace: DEFINE_COMMAND + plant },
    { find: AFTER_DECLARATIONS, replace: AFTER_DECLARATIONS + verify },
  ];
}

/** `index.cjs` is a bundle of its own, for programs that import sherd. */
const isScript = (path: string): boolean => path.endsWith(".cjs") && path !== "index.cjs";

/** Returns the bundle's scripts with the patches applied, by their relative paths. */
function patchedScripts(program: string, patches: readonly TextMistake[]): Map<string, string> {
  const paths = readdirSync(program, { recursive: true, encoding: "utf8" }).filter(isScript);
  const scripts = new Map(paths.map((path) => [path, readFileSync(join(program, path), "utf8")]));
  for (const { find, replace } of patches) {
    let count = 0;
    for (const [path, source] of scripts) {
      const parts = source.split(find);
      count += parts.length - 1;
      scripts.set(path, parts.join(replace));
    }
    if (count !== 1) throw new Error(`cannot plant a mistake: "${find}" occurs ${count} times in ${program}`);
  }
  return scripts;
}

/**
 * A temporary copy of the built `sherd` with planted mistakes. Its creator must call `dispose`. A cluster asks for the
 * executable at each start of a node, so a test decides which nodes have the mistakes, and until when:
 *
 *     const faulty = new FaultyBuild({ command: "incrby", key: "poison", effect: "throw" });
 *     const cluster = await TestCluster.start({ cli: (name) => (isFixed ? undefined : faulty.cli) });
 */
export class FaultyBuild {
  /** The executable, for `ProcessClusterOptions.cli` and `SherdProcess`. */
  readonly cli: string;
  readonly #directory: string;

  /** Throws if a patch does not match. If a command does not exist, the executable fails when it starts. */
  constructor(...mistakes: readonly Mistake[]) {
    const server = dirname(dirname(SHERD_CLI));
    const build = createRequire(SHERD_CLI)("./build.cjs") as { folder(): string };
    if (build.folder() !== "program") throw new Error("the bundle is out of date; run npm run build");
    const scripts = patchedScripts(join(server, "program"), mistakes.flatMap(patchesOf));
    this.#directory = mkdtempSync(join(tmpdir(), "sherd-faulty-"));
    const copy = join(this.#directory, "packages", "server");
    for (const name of ["bin", "program", "package.json"])
      cpSync(join(server, name), join(copy, name), { recursive: true });
    for (const name of ["proto", "wasm"]) symlinkSync(join(server, name), join(copy, name), "junction");
    for (const [path, source] of scripts) writeFileSync(join(copy, "program", path), source);
    this.cli = join(copy, "bin", "sherd.cjs");
  }

  /** Runs a subcommand of this build, and resolves when it has exited. */
  async sherd(...args: readonly string[]): Promise<{ code: number | null; output: string }> {
    const child = new SherdProcess(args, [], this.cli);
    const { code } = await child.exited;
    return { code, output: child.output };
  }

  dispose(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
