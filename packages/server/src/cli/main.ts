import { CommanderError } from "commander";
import { EXIT } from "../terminal/exit-codes.ts";
import { loadProgram } from "./program.ts";

async function main(argv: readonly string[]): Promise<void> {
  const [first, ...rest] = argv;
  // The completion scripts pass an unfinished command line, which commander must not parse.
  if (first === "__complete") {
    const { suggest } = await import("./completion/suggest.ts");
    process.stdout.write(`${(await suggest(rest)).join("\n")}\n`);
    return;
  }
  await (await loadProgram(first)).parseAsync(argv, { from: "user" });
}

process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // EPIPE means that the reader has closed the pipe, as in `sherd status | head`, which needs no message.
  if (error.code !== "EPIPE") process.stderr.write(`Standard output cannot be written: ${error.message}.\n`);
  const [first = "", second = "-"] = process.argv.slice(2);
  const serves = ["start", "node", "proxy"].includes(first) || (first === "machine" && second.startsWith("-"));
  // A process that has outlived its terminal, as after `disown`, gets EIO. These commands print only their progress there.
  const transfers = ["backup", "copy", "restore", "import"].includes(first) && error.code === "EIO";
  // Servers keep running without their output, and other commands exit. `changes` first removes its copy of the data.
  if (!serves && !transfers && first !== "changes") process.exit(EXIT.error);
});
// There is no place to report that the standard error cannot be written, and the exit code still tells the outcome.
process.stderr.on("error", () => {});

/** A command that waits for something that can no longer happen must not exit as if it had succeeded. */
function failAsUnfinished(): never {
  throw new Error("The command has stopped before it finished. Please report this as a bug.");
}

// The bundle is CommonJS, which has no top-level await.
process.once("beforeExit", failAsUnfinished);
void main(process.argv.slice(2))
  .catch((error: unknown) => {
    if (!(error instanceof CommanderError)) throw error;
    // Commander has printed the error. Its exit code 1 is replaced, because 1 means a negative result here (see `EXIT`).
    process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.error;
  })
  .finally(() => process.off("beforeExit", failAsUnfinished));
