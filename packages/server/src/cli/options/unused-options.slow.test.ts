/** Parses command lines with the whole tree of commands. The actions are replaced, so nothing is contacted. */
import { type Command, CommanderError, type Option } from "commander";
import { expect, test, vi } from "vitest";
import { loadProgram } from "../program.ts";
import { MODES, TARGET_FLAGS } from "./modes.ts";

const below = (parent: Command, prefix = ""): [string, Command][] =>
  parent.commands.flatMap((one) => [[prefix + one.name(), one], ...below(one, `${prefix}${one.name()} `)]);
const commands = new Map(below(await loadProgram()));
const flagsOf = (path: string) => commands.get(path)?.options.map(({ long }) => long) ?? [];

/** `options` is undefined if the command line was refused. Every option accepts any value here. */
async function parse(line: string): Promise<{ options: Record<string, unknown> | undefined; err: string }> {
  const words = line.trim().split(/ +/);
  const program = await loadProgram(words[0]);
  let options: Record<string, unknown> | undefined;
  for (const [, command] of below(program)) {
    command.action(() => void (options = command.opts()));
    for (const argument of command.registeredArguments) argument.argOptional();
    for (const option of command.options) {
      option.makeOptionMandatory(false);
      if (option.parseArg?.length === 1 || option.argChoices !== undefined) option.argParser((text) => text);
    }
  }
  using stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await program.parseAsync(words, { from: "user" }).catch((error: unknown) => {
    if (!(error instanceof CommanderError)) throw error;
  });
  return { options, err: stderr.mock.calls.join("") };
}

const usageOf = (option: Option): string => `${option.long} ${option.required ? "secret" : ""}`;

test.each([...commands])("`%s` receives, refuses or warns about each option that it accepts", async (path, command) => {
  const inherited = command.parent?.parent ? command.parent.options : [];
  for (const option of [...command.options, ...inherited]) {
    const line = `${path} ${usageOf(option)}`;
    const { options, err } = await parse(line);
    expect(err, line).not.toContain("secret");
    if (options === undefined) expect(TARGET_FLAGS, line).toContain(option.long);
    else if (err === "")
      expect(String(options[option.attributeName()]), line).toBe(option.required ? "secret" : `${!option.negate}`);
    else {
      expect(err, line).toContain(`warning: ${option.long} has no effect`);
      expect(TARGET_FLAGS, line).not.toContain(option.long);
    }
  }
});

test("the modes name only options that their commands have", () => {
  for (const [path, modes] of Object.entries(MODES)) {
    const named = modes.flatMap((mode) => Object.values(mode).flat()).filter((flag) => flag !== true);
    expect(flagsOf(path), path).toEqual(expect.arrayContaining(named));
  }
});

test.each([
  "machine remove demo --delete-data --host a",
  "machine remove demo --delete-data --port 1",
  "machine remove demo --storage a",
  "machine stop demo --zone west",
  "machine --zone west stop demo",
  "machine kill demo --machine a",
  "machine restart demo --host a",
  "machine restart demo --machines a --url b --host c",
  "export --data a --url b",
  "check --data a --host b",
  "bench --data a",
  "bench --failover --data a --port 1",
])("`%s` is refused", async (line) => {
  expect(await parse(line)).toEqual({ options: undefined, err: expect.stringMatching(/^error: /) });
});

test.each([
  ["machine start demo --memory-mib 512", "--memory-mib has no effect on `sherd machine start`"],
  ["backup a --verify --url b", "--url has no effect with --verify."],
  ["restore a --output b --user c", "--user has no effect with --output."],
  ["copy --spool a", "--spool has no effect without --follow or --finish."],
  ["machine stop demo --machines a --machines b", "--machines is repeated"],
])("`%s` runs with a warning", async (line, warning) => {
  expect(await parse(line)).toEqual({
    options: expect.any(Object),
    err: expect.stringContaining(`warning: ${warning}`),
  });
});

test.each([
  ["machine restart demo --machines a --host b", { host: "b" }],
  ["machine list --tls-ca a", { ca: "a" }],
  ["export --data a --data b --users", { data: ["a", "b"] }],
  ["bench --failover --data a --kills 2", { kills: "2" }],
])("`%s` runs without a warning", async (line, options) => {
  expect(await parse(line)).toMatchObject({ options, err: "" });
});
