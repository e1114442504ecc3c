import { groupId, latin1Bytes } from "sherd/core/base";
import { allCommands, type CommandSpec, validateCommand } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { Random } from "../world/index.ts";
import { COMMANDS, CommandGenerator, vocabularyOf } from "./command-generator.ts";

const all = allCommands.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);

test.each(COMMANDS)("most generated %s commands are valid", (name) => {
  const random = new Random(1n);
  const spec = all.find((one) => one.name === name) as CommandSpec;
  const made = Array.from({ length: 100 }, () =>
    new CommandGenerator(random, vocabularyOf(COMMANDS)).command(name).slice(1),
  );
  expect(
    made.filter((args) => typeof validateCommand(spec, args.map(latin1Bytes), () => groupId(1)) === "number").length,
  ).toBeGreaterThan(50);
});
