import { writeFileSync } from "node:fs";
import { test } from "vitest";
import { loadProgram } from "../../packages/server/src/cli/program.ts";
import { LAST_RELEASE } from "../harness/released.ts";

type Command = Awaited<ReturnType<typeof loadProgram>>;

const FILE = "packages/server/src/cli/testing/released-commands.txt";
const HEADER = `# The commands and documented flags of release ${LAST_RELEASE}. A flag that ends with = takes a value.\n`;

/** The manual also describes the hidden forms `--no-*` and `--tls-*` of other flags. */
const isDocumented = ({ hidden, long = "" }: Command["options"][number]): boolean =>
  !hidden || /^--no-|-tls-/.test(long);

const linesBelow = (parent: Command, prefix = ""): string[] =>
  parent.commands.flatMap((command) => {
    const flags = command.options
      .filter(isDocumented)
      .map(({ long, required }) => ` ${long}${required ? "=" : ""}`)
      .join("");
    return [command.name(), ...command.aliases()].flatMap((name) => [
      `${prefix}${name}:${flags}\n`,
      ...linesBelow(command, `${prefix}${name} `),
    ]);
  });

test(`records ${FILE}`, async () => {
  writeFileSync(FILE, HEADER + linesBelow(await loadProgram()).join(""));
});
